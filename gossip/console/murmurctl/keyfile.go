package main

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"unicode"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

const rawEncoding = "as it is"

// keyFileVariable is the environment variable in which gossip.Config.FromEnvironment finds the key.
const keyFileVariable = "GOSSIP_KEY_FILE"

// diagnoseEnvironment reports why a service that calls gossip.Config.FromEnvironment would not
// start, or would not join, with this process's variables. That function is stricter than the flag
// -keys: it reads one file and does not decode it. files has the decodings of each file in the
// variable.
func (r *checkResult) diagnoseEnvironment(variable string, files [][]keyDecoding) {
	c := gossip.Config{Keys: [][]byte{nil}} // with a key set, the file, which may be a pipe, is not read again
	if err := c.FromEnvironment(); err != nil {
		r.addProblem("correct the environment", "a service with this environment would not start: %v", err)
	}
	const decode = "decode the file, for example with base64 -d or xxd -r -p, so that it holds the 16, 24 or 32 bytes of the key"
	switch {
	case len(files) == 0:
	case len(files) > 1:
		r.addProblem("name one file in "+keyFileVariable+"; to check several keys, use -keys",
			"a service with this environment would not start: %s names several files", keyFileVariable)
	case files[0][0].how != rawEncoding:
		r.addProblem(decode, "a service with this environment would not start: %s names %s, which has the key %s", keyFileVariable, variable, files[0][0].how)
	case len(r.keys) > 0 && r.keys[0].how != rawEncoding:
		r.addProblem(decode, "a service with this environment would not join: it would use %s undecoded, but the members read it %s", variable, r.keys[0].how)
	}
}

// keyDecoding is one possible decoding of a key file.
type keyDecoding struct {
	how string // rawEncoding, "as hex" or "as base64"
	key []byte
}

// readKey returns all decodings of a file that yield a key of 16, 24 or 32 bytes, the most common
// first. There may be several: 32 hexadecimal digits are a raw key of 32 bytes, a hex key of 16
// bytes, and a base64 key of 24 bytes.
func readKey(file string, notes io.Writer) (all []keyDecoding, err error) {
	b, err := readSecret(file, notes)
	if errors.Is(err, fs.ErrNotExist) && len(decodeKey([]byte(file))) > 0 {
		return nil, errors.New("-keys: there is no such file; if this is the key itself, put it into a file, since other users of this host can see a command's arguments")
	}
	if err != nil {
		return nil, err
	}
	all = decodeKey(b)
	if len(all) == 0 {
		return nil, fmt.Errorf("%s holds no key: a key has 16, 24 or 32 bytes, as they are or in hex or base64, and this file has %d bytes", file, len(b))
	}
	return all, nil
}

func decodeKey(b []byte) (all []keyDecoding) {
	valid := func(key []byte) bool { return len(key) == 16 || len(key) == 24 || len(key) == 32 }
	add := func(how string, key []byte, err error) {
		if err == nil && valid(key) {
			all = append(all, keyDecoding{how, key})
		}
	}
	add(rawEncoding, textutil.TrimKey(b, valid), nil)
	text := strings.Join(strings.Fields(strings.Trim(textutil.TrimSpace(string(keyText(b))), `"'`)), "") // xxd and base64 break lines
	key, err := hex.DecodeString(text)
	add("as hex", key, err)
	for _, e := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
		if key, err = e.DecodeString(text); err == nil {
			add("as base64", key, nil)
			break
		}
	}
	return all
}

// combine returns every combination of one decoding per file.
func combine(files [][]keyDecoding) [][]keyDecoding {
	all := [][]keyDecoding{nil}
	for _, readings := range files {
		var longer [][]keyDecoding
		for _, r := range readings {
			for _, c := range all {
				longer = append(longer, append(c[:len(c):len(c)], r))
			}
		}
		all = longer
	}
	return all
}

// keyText returns the text of a key file. Such text is ASCII, so dropping all other bytes converts it from any
// Unicode encoding, with or without a byte-order mark.
func keyText(file []byte) []byte {
	return slices.DeleteFunc(slices.Clone(file), func(b byte) bool { return b == 0 || b > unicode.MaxASCII })
}
