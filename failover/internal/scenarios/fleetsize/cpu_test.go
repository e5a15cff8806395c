package fleetsize

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"runtime/pprof"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A profiler takes CPU profiles on behalf of a bubble. The goroutine that writes a profile must
// start outside, because virtual time would stand still while it waits for samples.
type profiler struct {
	starts  chan io.Writer
	started chan error
	stops   chan struct{}
	stopped chan struct{}
}

// newProfiler must be called outside the bubble.
func newProfiler(t *testing.T) *profiler {
	p := &profiler{make(chan io.Writer), make(chan error), make(chan struct{}), make(chan struct{})}
	go func() {
		for {
			select {
			case w := <-p.starts:
				p.started <- pprof.StartCPUProfile(w)
			case <-p.stops:
				pprof.StopCPUProfile()
				p.stopped <- struct{}{}
			case <-t.Context().Done():
				return
			}
		}
	}()
	return p
}

// measure returns the CPU time of the process during a phase, by the value of the profile label.
func (p *profiler) measure(t *testing.T, name string, phase func()) map[string]time.Duration {
	var profile bytes.Buffer
	p.record(t, &profile, phase)
	if *profiles != "" {
		if err := os.WriteFile(filepath.Join(*profiles, name+".pprof"), profile.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cpuByLabel(t, &profile)
}

func (p *profiler) record(t *testing.T, w io.Writer, phase func()) {
	p.starts <- w
	if err := <-p.started; err != nil {
		t.Fatalf("%v; use -profiles instead of -cpuprofile", err)
	}
	defer func() {
		p.stops <- struct{}{}
		<-p.stopped
	}()
	phase()
}

// These are field numbers of pprof's profile.proto.
const (
	profileSample  = 2
	profileStrings = 6
	sampleValue    = 2 // a count, and then nanoseconds
	sampleLabel    = 3
	labelValue     = 2 // an index into the strings
)

// cpuByLabel sums a profile whose samples have at most one label. The key "" has those without one.
func cpuByLabel(t *testing.T, compressed io.Reader) map[string]time.Duration {
	reader, err := gzip.NewReader(compressed)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	profile := decode(t, data)
	cpu := map[string]time.Duration{}
	for _, encoded := range profile.bytes[profileSample] {
		sample := decode(t, encoded)
		value := ""
		for _, label := range sample.bytes[sampleLabel] {
			value = string(profile.bytes[profileStrings][decode(t, label).numbers[labelValue][0]])
		}
		cpu[value] += time.Duration(sample.numbers[sampleValue][1])
	}
	return cpu
}

// A message has the fields of a protocol buffer, by their numbers.
type message struct {
	numbers map[protowire.Number][]uint64
	bytes   map[protowire.Number][][]byte
}

func decode(t *testing.T, data []byte) message {
	m := message{map[protowire.Number][]uint64{}, map[protowire.Number][][]byte{}}
	for len(data) > 0 {
		field, kind, length := protowire.ConsumeField(data)
		if err := protowire.ParseError(length); err != nil {
			t.Fatal(err)
		}
		value := data[protowire.SizeTag(field):length]
		switch kind {
		case protowire.VarintType:
			number, _ := protowire.ConsumeVarint(value)
			m.numbers[field] = append(m.numbers[field], number)
		case protowire.BytesType:
			content, _ := protowire.ConsumeBytes(value)
			m.bytes[field] = append(m.bytes[field], content)
		}
		data = data[length:]
	}
	return m
}
