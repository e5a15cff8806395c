package gossip

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"syscall"
	"time"
)

// incidentFile appends records to Config.IncidentFile. It has its own goroutine, because the disk
// may be slow, and the file may be a pipe without a reader. A nil incidentFile writes nothing.
type incidentFile struct {
	path  string
	log   *slog.Logger
	queue chan *Incident
	done  chan struct{} // closed when everything is written

	full    bool // a queue overflow has been logged; used only by the driver
	failing bool // the last write failed, and that has been logged
	torn    bool // the last write was partial; used if the file cannot be read back
}

const (
	incidentQueue = 1000            // records that can wait to be written
	writeTimeout  = 2 * time.Second // for one write to a pipe, and for the flush in close
)

// openIncidentFile starts the writer, which creates the file immediately, so that a bad path is
// noticed before the first incident.
func openIncidentFile(path string, log *slog.Logger) *incidentFile {
	if path == "" {
		return nil
	}
	f := &incidentFile{path: path, log: log, queue: make(chan *Incident, incidentQueue), done: make(chan struct{})}
	go f.run()
	return f
}

// write queues a record without blocking. Only the driver calls it.
func (f *incidentFile) write(r *Incident) {
	if f == nil {
		return
	}
	select {
	case f.queue <- r:
	default:
		if !f.full {
			f.full = true
			f.log.Warn("gossip: writing to Config.IncidentFile takes too long, so some incidents will be missing there; the log and Cluster.Incidents have them", "file", f.path)
		}
	}
}

// close waits until all records are written, but no longer than writeTimeout, because a write to a
// hung disk cannot be interrupted.
func (f *incidentFile) close() {
	if f == nil {
		return
	}
	close(f.queue)
	late := time.NewTimer(writeTimeout)
	defer late.Stop()
	select {
	case <-f.done:
	case <-late.C:
	}
}

func (f *incidentFile) run() {
	defer close(f.done)
	f.logResult(f.append(nil))
	for r := range f.queue {
		line, err := json.Marshal(r)
		if err == nil {
			err = f.append(append(line, '\n'))
		}
		f.logResult(err)
	}
}

// logResult logs the first of consecutive write errors, and the next success.
func (f *incidentFile) logResult(err error) {
	switch {
	case err == nil && f.failing:
		f.log.Info("gossip: writing to Config.IncidentFile works again; incidents that ended in the meantime are missing there", "file", f.path)
	case err != nil && !f.failing:
		f.log.Warn("gossip: cannot write to Config.IncidentFile; until that succeeds, incidents are only in the log and in Cluster.Incidents", "error", err)
	}
	f.failing = err != nil
}

// append reopens the file for each line, so that it may be renamed or removed at any time. It uses
// a single write, because other processes may share the file.
func (f *incidentFile) append(line []byte) error {
	// O_NONBLOCK avoids waiting for a pipe's reader.
	file, err := os.OpenFile(f.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	_ = file.SetWriteDeadline(time.Now().Add(writeTimeout)) // only pipes support deadlines
	if len(line) > 0 && f.unfinished(file) {
		line = append([]byte{'\n'}, line...)
	}
	n, err := file.Write(line)
	if n > 0 {
		f.torn = n < len(line)
	}
	return errors.Join(err, file.Close())
}

// unfinished reports whether the file's last line is incomplete, for example because the process
// that wrote it was killed.
func (f *incidentFile) unfinished(file *os.File) bool {
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return f.torn
	}
	if info.Size() == 0 {
		return false
	}
	r, err := os.Open(f.path) // file is write-only, so that a pipe without a reader is detected
	if err != nil {
		return f.torn
	}
	defer func() { _ = r.Close() }()
	var last [1]byte
	if _, err := r.ReadAt(last[:], info.Size()-1); err != nil {
		return f.torn
	}
	return last[0] != '\n'
}
