package network

import (
	"math/rand/v2"
	"os"
	"time"
)

// delayLine connects the network's switch to a second one, for the hosts that are Far. It runs in
// user space because many kernels lack netem.
type delayLine struct{ near, far *os.File }

const frameSize = 65536 // maximum, even if the kernel coalesces frames

// Distance adds the far switch. Each frame to or from it is delayed by delay plus up to jitter.
func (n *Network) Distance(delay, jitter time.Duration) error {
	d := &delayLine{}
	err := n.sw.do(func() (err error) {
		if d.near, err = openTap("tonear"); err == nil {
			d.far, err = openTap("tofar")
		}
		return err
	})
	n.far = d
	if err != nil {
		return err
	}
	carry := func(from, to *os.File) {
		frames := make(chan frame, 4096)
		go func() {
			defer close(frames)
			receive(from, frames, delay, jitter)
		}()
		go send(frames, to)
	}
	carry(d.near, d.far)
	carry(d.far, d.near)
	return n.sw.ip("link add far type bridge forward_delay 0", "link set far up",
		"link set tonear master br0 up", "link set tofar master far up")
}

func (d *delayLine) close() {
	for _, f := range []*os.File{d.near, d.far} {
		if f != nil {
			_ = f.Close()
		}
	}
}

type frame struct {
	data []byte
	due  time.Time
}

// receive reads frames until the file is closed. It drops frames while the channel is full.
func receive(from *os.File, frames chan<- frame, delay, jitter time.Duration) {
	buf := make([]byte, frameSize)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		select {
		case frames <- frame{append([]byte(nil), buf[:n]...), time.Now().Add(delay + rand.N(jitter+1))}:
		default:
		}
	}
}

// send forwards the frames in order, each when it is due.
func send(frames <-chan frame, to *os.File) {
	for f := range frames {
		time.Sleep(time.Until(f.due))
		_, _ = to.Write(f.data) // A switch drops frames that it cannot deliver.
	}
}
