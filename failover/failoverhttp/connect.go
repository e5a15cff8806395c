package failoverhttp

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
)

// connectStreamType begins the Content-Type of a streaming call of the Connect protocol. A unary call has
// another type, and an HTTP status that tells its result.
const connectStreamType = "application/connect+"

// connectCodes has the error codes of Connect, each at the index of the same grpc-status.
var connectCodes = [...]string{
	1: "canceled", "unknown", "invalid_argument", "deadline_exceeded", "not_found", "already_exists",
	"permission_denied", "resource_exhausted", "failed_precondition", "aborted", "out_of_range",
	"unimplemented", "internal", "unavailable", "data_loss", "unauthenticated",
}

// statusInConnectTrailer returns the grpc-status for the error in an end-of-stream message, or "" if it
// has no known code. It reads only as far as the code, because a long message has been truncated.
func statusInConnectTrailer(trailer []byte) string {
	d := json.NewDecoder(bytes.NewReader(trailer))
	if !seekField(d, "error") || !seekField(d, "code") {
		return ""
	}
	value, _ := d.Token() // An error leaves it nil.
	code, _ := value.(string)
	status := slices.Index(connectCodes[:], code)
	if status <= 0 {
		return ""
	}
	return strconv.Itoa(status)
}

// seekField reads a JSON object up to the value of the named field, and reports whether there is one.
func seekField(d *json.Decoder, name string) bool {
	if open, _ := d.Token(); open != json.Delim('{') {
		return false
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return false
		}
		if key == name {
			return true
		}
		var skipped json.RawMessage
		if d.Decode(&skipped) != nil {
			return false
		}
	}
	return false
}
