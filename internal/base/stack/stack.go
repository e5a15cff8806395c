// Package stack grows the stack of a goroutine ahead of a deep call.
package stack

// rpcBytes is about what a group and gRPC need for a call.
const rpcBytes = 8 << 10

// ReserveForRPC grows the stack in one step. The runtime would double it several times during the call,
// and each time adjust all frames, of which there are still few here.
func ReserveForRPC() { largeFrame(-1) }

// largeFrame has a frame of rpcBytes, which it does not touch if i is negative.
//
//go:noinline
func largeFrame(i int) byte {
	if i < 0 {
		return 0
	}
	var frame [rpcBytes]byte
	frame[i] = 1
	return frame[i/2]
}
