package records

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"golang.org/x/text/transform"
)

const (
	mostPacked = 4         // how many formats may be one in another, such as gzip in zip
	maxArchive = 256 << 20 // bytes of a zip archive, which is held in memory
	headLength = 512       // bytes by which the format of a file is told
)

// strange are formats that the standard library cannot read, and the commands that can.
var strange = []struct{ magic, name, command string }{
	{"\xfd7zXZ\x00", "xz", "xz -dc"},
	{"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"},
	{"\x04\x22\x4d\x18", "lz4", "lz4 -dc"},
	{"7z\xbc\xaf\x27\x1c", "7-Zip", "7z x -so"},
}

// unpack calls read with the plain text that is in a file, in UTF-8: once, or for each file of an archive. The
// name is for errors.
func unpack(name string, file io.Reader, depth int, read func(name string, text *bufio.Reader) error) error {
	in := bufio.NewReaderSize(file, 64<<10)
	head, _ := in.Peek(headLength) // an error comes again when the rest is read
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	if depth > mostPacked {
		return fmt.Errorf("%s is packed too many times; unpack it first", name)
	}
	for _, f := range strange {
		if begins(f.magic) {
			return fmt.Errorf("%s is compressed by %s, which murmurctl cannot read; unpack it and pipe the result to murmurctl, as in %s FILE | murmurctl report", name, f.name, f.command)
		}
	}
	switch {
	case begins("\x1f\x8b"):
		z, err := gzip.NewReader(in)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return unpack(name, z, depth+1, read)
	case begins("BZh") && len(head) > 9 && (string(head[4:10]) == "1AY&SY" || string(head[4:10]) == "\x17\x72\x45\x38\x50\x90"):
		return unpack(name, bzip2.NewReader(in), depth+1, read)
	case begins("PK\x03\x04"), begins("PK\x05\x06"):
		return unzip(name, in, depth+1, read)
	}
	return read(name, bufio.NewReaderSize(transform.NewReader(in, Decoder(head)), 64<<10))
}

// unzip unpacks each file of an archive.
func unzip(name string, in io.Reader, depth int, read func(string, *bufio.Reader) error) error {
	all, err := io.ReadAll(io.LimitReader(in, maxArchive+1))
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	if len(all) > maxArchive {
		return fmt.Errorf("%s is a zip archive of over %d MB; unpack it first", name, maxArchive>>20)
	}
	z, err := zip.NewReader(bytes.NewReader(all), int64(len(all)))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var faults []error
	for _, f := range z.File {
		inner := name + "/" + f.Name
		switch {
		case f.Name == "[Content_Types].xml":
			return fmt.Errorf("%s is a document of an office program; save it as plain text or CSV", name)
		case f.FileInfo().IsDir(), strings.HasPrefix(f.Name, "__MACOSX/"): // what macOS adds
			continue
		case f.Flags&1 != 0:
			faults = append(faults, fmt.Errorf("%s is encrypted; unpack it first", inner))
			continue
		}
		r, err := f.Open()
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w; unpack it first", inner, err))
			continue
		}
		faults = append(faults, unpack(inner, r, depth, read), r.Close())
	}
	return errors.Join(faults...)
}

// notText returns what a file seems to be whose text begins with head, or "" for text.
func notText(head []byte) string {
	if len(head) > 262 && string(head[257:262]) == "ustar" { // logs in it can be read as they are, but not if they are compressed
		return "a tar archive, so unpack it first, as in tar -xf FILE"
	}
	head = bytes.TrimLeft(head, "\x00") // a log that was cut off while a program wrote to it begins with zeros
	kind := http.DetectContentType(head)
	if len(head) == 0 || strings.HasPrefix(kind, "text/") {
		return ""
	}
	return kind
}

// fromConsole returns what a text seems to be that begins with head, if that is an answer of a console without records, or
// of a proxy before it.
func fromConsole(head []byte) string {
	if bytes.Contains(bytes.ToLower(head), []byte("<html")) {
		return "a web page, perhaps one to log in"
	}
	head = bytes.Join(bytes.Fields(head), nil) // it may have been formatted
	for _, a := range answers {
		if bytes.HasPrefix(head, []byte(a.begins)) && bytes.Contains(head, []byte(a.has)) {
			return a.name + " of a console"
		}
	}
	return ""
}

// answers are what else a console has under api/v1, and how that begins.
var answers = []struct{ begins, has, name string }{
	{`{"seq":`, "", "a snapshot"},
	{`{"mode":`, `"reason":`, "the health"},
	{`[{"name":`, `"addr":`, "the list of members"},
	{`[{"service":`, `"phi":`, "the list of endpoints or decisions"},
	{`{"without":`, `"series":`, "the history"},
	{`{"cluster":`, `"overrides":`, "the list of overrides"},
}
