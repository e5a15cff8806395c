package records

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Decoder returns a transformer to UTF-8 for a file that begins with head. It detects the encoding
// by the byte-order mark, or else by the zero bytes that UTF-16 has in ASCII characters.
func Decoder(head []byte) transform.Transformer {
	little := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	big := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe\x00\x00")):
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewDecoder()
	case bytes.HasPrefix(head, []byte("\x00\x00\xfe\xff")):
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM).NewDecoder()
	case len(head) > 3 && head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return little.NewDecoder()
	case len(head) > 3 && head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return big.NewDecoder()
	}
	return unicode.BOMOverride(transform.Nop)
}

// Text returns the text of a small file in UTF-8.
func Text(file []byte) []byte {
	text, _, err := transform.Bytes(Decoder(file), file)
	if err != nil {
		return file
	}
	return text
}
