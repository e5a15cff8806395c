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

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	maxPackDepth = 4         // depth of nested compression, such as gzip in zip
	maxArchive   = 256 << 20 // bytes of a zip archive, which is held in memory
	headLength   = 512       // bytes that are used to detect a file's format
)

// unsupportedFormats are the compression formats that the standard library cannot read, with the
// commands that can.
var unsupportedFormats = []struct{ magic, name, command string }{
	{"\xfd7zXZ\x00", "xz", "xz -dc"},
	{"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"},
	{"\x04\x22\x4d\x18", "lz4", "lz4 -dc"},
	{"7z\xbc\xaf\x27\x1c", "7-Zip", "7z x -so"},
}

// unpack decompresses a file, converts it to UTF-8, and calls read with the text. For an archive it
// calls read once per file. name is used in errors.
func unpack(name string, file io.Reader, depth int, read func(name string, text *bufio.Reader) error) error {
	in := bufio.NewReaderSize(file, 64<<10)
	head, _ := in.Peek(headLength) // an error recurs when the rest is read
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	if depth > maxPackDepth {
		return fmt.Errorf("%s is packed too many times; unpack it first", name)
	}
	for _, f := range unsupportedFormats {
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
	case isBzip2(head):
		return unpack(name, bzip2.NewReader(in), depth+1, read)
	case begins("PK\x03\x04"), begins("PK\x05\x06"):
		return unzip(name, in, depth+1, read)
	}
	return read(name, bufio.NewReaderSize(transform.NewReader(in, unicode.BOMOverride(transform.Nop)), 64<<10))
}

// isBzip2 reports whether a file that begins with head is compressed by bzip2. Plain text may begin
// with its signature too, so the magic number after the block size is also checked.
func isBzip2(head []byte) bool {
	const (
		blockMagic = "1AY&SY"
		endMagic   = "\x17\x72\x45\x38\x50\x90" // comes first if the stream is empty
	)
	if len(head) < 10 || !bytes.HasPrefix(head, []byte("BZh")) {
		return false
	}
	magic := string(head[4:10])
	return magic == blockMagic || magic == endMagic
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
		case f.FileInfo().IsDir(), strings.HasPrefix(f.Name, "__MACOSX/"): // metadata that macOS adds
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

// binaryKind describes the type of a binary file that begins with head. It returns "" for text.
func binaryKind(head []byte) string {
	if len(head) > 262 && string(head[257:262]) == "ustar" { // only uncompressed logs inside it are readable
		return "a tar archive, so unpack it first, as in tar -xf FILE"
	}
	head = bytes.TrimLeft(head, "\x00") // a log that was truncated while open begins with zeros
	kind := http.DetectContentType(head)
	if len(head) == 0 || strings.HasPrefix(kind, "text/") {
		return ""
	}
	return kind
}

// consoleResponseKind describes the text that begins with head, if it is a console response without
// records or a proxy's web page. Otherwise it returns "".
func consoleResponseKind(head []byte) string {
	if bytes.Contains(bytes.ToLower(head), []byte("<html")) {
		return "a web page, perhaps one to log in"
	}
	head = bytes.Join(bytes.Fields(head), nil) // it may be pretty-printed
	for _, a := range consoleResponses {
		if bytes.HasPrefix(head, []byte(a.begins)) && bytes.Contains(head, []byte(a.has)) {
			return a.name + " of a console"
		}
	}
	return ""
}

// consoleResponses identifies the other documents under api/v1 by their beginning.
var consoleResponses = []struct{ begins, has, name string }{
	{`{"seq":`, "", "a snapshot"},
	{`{"mode":`, `"reason":`, "the health"},
	{`[{"name":`, `"addr":`, "the list of members"},
	{`[{"service":`, `"phi":`, "the list of endpoints or decisions"},
	{`{"without":`, `"series":`, "the history"},
	{`{"cluster":`, `"overrides":`, "the list of overrides"},
}
