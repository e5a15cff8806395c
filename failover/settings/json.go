package settings

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxFileBytes keeps a wrong path, such as that of a log, from filling the memory.
const maxFileBytes = 1 << 20

// Load reads a JSON file of at most 1 MiB, as Parse does. For YAML, pass a *Settings to the
// Unmarshal function of your YAML library.
func Load(path string) (Settings, error) {
	f, err := os.Open(path) //nolint:gosec // the program chooses the path
	if err != nil {
		return Settings{}, fmt.Errorf("settings: %w", err)
	}
	defer f.Close() //nolint:errcheck // it is only read
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return Settings{}, fmt.Errorf("settings: %w", err)
	}
	if len(data) > maxFileBytes {
		return Settings{}, fmt.Errorf("settings: %s is larger than 1 MiB; check the path", path)
	}
	s, err := Parse(data)
	if err == nil {
		return s, nil
	}
	_, isSyntax := errors.AsType[*json.SyntaxError](err)
	if ext := strings.ToLower(filepath.Ext(path)); isSyntax && (ext == ".yaml" || ext == ".yml") {
		return s, fmt.Errorf("settings: %s is not JSON; decode YAML with the Unmarshal function of a YAML library", path)
	}
	return s, fmt.Errorf("%s: %w", path, err)
}

// Parse decodes a JSON document. Unlike json.Unmarshal, it accepts a byte order mark and UTF-16,
// which Windows programs write, and gives the line of a syntax error.
func Parse(data []byte) (s Settings, err error) {
	data = toUTF8(data)
	if text := string(bytes.TrimSpace(data)); text == "" || text == "null" {
		// A file that is being rewritten is empty for a moment, and must not reset a running group.
		return s, errors.New("settings: the document is empty; write {} if there are no settings")
	}
	err = s.UnmarshalJSON(data)
	return s, err
}

// UnmarshalJSON implements json.Unmarshaler. It replaces all of s, or leaves it unchanged if there
// is an error.
func (s *Settings) UnmarshalJSON(data []byte) error {
	tree, err := parseJSON(data)
	if err != nil {
		return fmt.Errorf("settings: %w", err)
	}
	if tree == nil { // null has no effect, by the convention of encoding/json
		return nil
	}
	return new(decoder).decode("", tree, Settings{}, s)
}

// toUTF8 removes a byte order mark, and converts the text if that is the mark of UTF-16.
func toUTF8(data []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) >= 2 && len(data)%2 == 0 && order.Uint16(data) == 0xfeff {
			units := make([]uint16, len(data)/2-1)
			for i := range units {
				units[i] = order.Uint16(data[2+2*i:])
			}
			return []byte(string(utf16.Decode(units)))
		}
	}
	return bytes.TrimPrefix(data, []byte(byteOrderMark))
}

// parseJSON returns the tree of a JSON document. A node is an object, a []any, a string, a json.Number,
// a bool or nil.
func parseJSON(data []byte) (any, error) {
	if !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 { // encoding/json would replace invalid bytes silently
		return nil, errors.New("the text is not UTF-8; save it in that encoding")
	}
	if err := json.Unmarshal(data, new(json.RawMessage)); err != nil { // this also limits the depth
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			line := 1 + bytes.Count(data[:max(syntax.Offset-1, 0)], []byte("\n"))
			return nil, fmt.Errorf("invalid JSON in line %d: %w", line, err)
		}
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber() // A float64 would round large integers.
	return readTree(d)
}

// readTree reads one value by its tokens, because decoding into a map would hide duplicate keys.
func readTree(d *json.Decoder) (any, error) {
	token, err := d.Token()
	opening, ok := token.(json.Delim)
	if !ok {
		return token, err
	}
	var items []any // in an object, keys and values alternate
	for d.More() {
		item, err := readTree(d)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := d.Token(); err != nil || opening == '[' {
		return items, err
	}
	var o object
	for i := 0; i+1 < len(items); i += 2 {
		o = append(o, member{fmt.Sprint(items[i]), items[i+1]})
	}
	return o, nil
}
