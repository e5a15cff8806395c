// Package lostresponse runs each block of the manual that can send a write, against a server that
// does the work and then loses its response. It has only tests.
//
// The blocks are copies, so that they run without a build of their own. TestWritingBlocksRun in
// package lint checks that each equals its page, and that none is missing.
package lostresponse
