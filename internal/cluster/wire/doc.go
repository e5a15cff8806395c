// Package wire defines the messages that members exchange. It only encodes and decodes them, and
// uses neither the network nor a clock.
//
// # Format
//
// A message is
//
//	report   = kind (1 byte) | version (1 byte) | section*
//	verdicts = kind (1 byte) | version (1 byte) | age (4 bytes) | section*
//	echo     = kind (1 byte) | version (1 byte) | section*
//	override = kind (1 byte) | version (1 byte) | what an operator has signed
//	switch   = kind (1 byte) | version (1 byte) | fields, see switchover.go
//	checks   = kind (1 byte) | version (1 byte) | fields, see healthcheck.go
//	section  = tag (uvarint) | length (uvarint) | payload
//
// The age is in milliseconds, big endian. It has a fixed place so that a relay can add to it
// without decoding the rest. The sections are:
//
//	1 origin   member | incarnation | seq
//	2 service  name | row row*
//	3 header   a reserved name | nonce | 0, in responses only; in echoes only
//	4 echo     see Echo
//	5 quotas   row row*; in reports and verdicts only, see row.go
//	row        length (uvarint) | fields
//
// Every message except overrides, switches and checks has one origin. Reports and verdicts have any
// number of service sections; echoes have one header and one echo section. A service
// section names the service once for all of its rows, and two adjacent sections never name the same
// service. Rows keep their order, so rows of one service should be adjacent; otherwise the name is
// written again. The fields of a row have no tags and are identified by position; see row.go.
//
// Numbers are uvarints in their shortest form, at most 10 bytes. A name is a length followed by
// that many bytes of UTF-8. Durations are in whole microseconds. Health and the admit ratio
// are sent as the difference from their maximum, which takes one byte in the healthy case.
//
// Fields of a row that were added after the first release are optional. Zeros at the end of a
// row are left out, and a missing field is zero. A row that ends in an optional zero is refused,
// so that every row has only one form.
//
// # Compatibility
//
// Members of different releases work together in one cluster. Sections come in ascending order
// of their tags. Tag 0 is never used, so that zero padding is noticed. The following lists what
// a later release may do, and how earlier releases react:
//
//   - Add a section: they skip it.
//   - Append fields to the origin, a row or a header: they skip them. In a row such fields must be
//     optional numbers, and zero must mean the same as a missing field.
//   - Add a mode or a state at the end of its constants: they read the last value that they know
//     instead, which must therefore be the most restrictive; see enum.
//   - Add a kind of override, with a row in its table (see model.OverrideKind): they
//     keep it and pass it on byte for byte, but do not obey it.
//   - Append fields to an override: they obey it as if it had none. An override that must not be
//     interpreted that way needs a kind of its own.
//   - Retire a field: it is written as zero forever, and ignored when read.
//   - Add a kind of message: they drop it and count it as malformed.
//
// No field ever changes its place, its unit or its limit. If a number exceeds its limit, the
// whole message is refused. So is a message whose version byte is above Version; that byte is
// raised only when old decoders must not read on.
//
// # Guarantees
//
//  1. Decoding what Append has written gives the same value, with two exceptions. Durations lose
//     fractions of a microsecond (Age: of a millisecond). Counts and durations above their limit
//     become the limit, so that one extreme number does not block a member's messages.
//  2. Encoding what Decode has accepted without unknown parts gives the same bytes. Unknown parts
//     are sections, fields and values that this build does not know, or would write differently.
//  3. Everything is limited before memory is allocated: messages to MaxMessage bytes and MaxRows
//     rows, names to between 1 and coord.MaxName bytes (member names to MaxMember), and numbers
//     to the limits below. Decode does not panic, does not keep its input, and allocates no more
//     than a small multiple of its size.
package wire
