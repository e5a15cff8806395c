package failovergrpc_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
)

// ending writes the whole response to a stream.
type ending func(f *http2.Framer, id uint32)

func refusal(f *http2.Framer, id uint32) { _ = f.WriteRSTStream(id, http2.ErrCodeRefusedStream) }

// response sends empty messages and a status.
func response(messages int, code codes.Code) ending {
	return func(f *http2.Framer, id uint32) {
		var block bytes.Buffer
		add := func(name, value string) {
			_ = hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true})
		}
		flush := func(last bool) {
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Next(block.Len()), EndHeaders: true, EndStream: last})
		}
		add(":status", "200")
		add("content-type", "application/grpc")
		if messages > 0 {
			flush(false)
			_ = f.WriteData(id, false, make([]byte, 5*messages))
		}
		add("grpc-status", strconv.Itoa(int(code)))
		flush(true)
	}
}

// respond starts a server that ends the first stream after its message, and the second one as soon
// as it opens. Later ones get a reply.
func (s *shop) respond(first, second ending) {
	var streams atomic.Int32
	serve := func(c net.Conn) {
		defer c.Close()
		_, _ = io.ReadFull(c, make([]byte, len(http2.ClientPreface)))
		f := http2.NewFramer(c, c)
		_ = f.WriteSettings()
		pending := map[uint32]ending{}
		for frame, err := f.ReadFrame(); err == nil; frame, err = f.ReadFrame() {
			id := frame.Header().StreamID
			if end := pending[id]; end != nil {
				delete(pending, id)
				time.Sleep(time.Millisecond) // The client is reading by then.
				end(f, id)
			}
			if frame.Header().Type != http2.FrameHeaders {
				continue
			}
			switch streams.Add(1) {
			case 1:
				pending[id] = first
			case 2:
				second(f, id)
			default:
				pending[id] = response(1, codes.OK)
			}
		}
	}
	go func() {
		for c, err := s.listener.Accept(); err == nil; c, err = s.listener.Accept() {
			go serve(c)
		}
	}()
}

// slowResend is a stats.Handler that lets the server end the second stream before gRPC can write the
// message again.
type slowResend struct {
	reads
	streams atomic.Int32
}

func (s *slowResend) HandleRPC(_ context.Context, e stats.RPCStats) {
	if _, ok := e.(*stats.OutHeader); ok && s.streams.Add(1) == 2 {
		time.Sleep(time.Millisecond)
	}
}

// readAll sends one message, and returns the number of replies and the code at the end.
func readAll(ctx context.Context, conn grpc.ClientConnInterface, desc *grpc.StreamDesc, headerFirst bool) (replies int, code codes.Code) {
	stream, err := conn.NewStream(ctx, desc, orderMethod)
	if err == nil {
		err = stream.SendMsg(new(testpb.Empty))
	}
	if err == nil && headerFirst {
		_, err = stream.Header()
	}
	for err == nil {
		if err = stream.RecvMsg(new(testpb.Empty)); err == nil {
			replies++
		}
	}
	if err == io.EOF {
		return replies, codes.OK
	}
	return replies, status.Code(err)
}

func TestResentStreamHasItsRealResult(t *testing.T) {
	for name, tc := range map[string]struct {
		second  ending
		replies int
		code    codes.Code
	}{
		"refused": {refusal, 0, codes.Unavailable},
		"denied":  {response(0, codes.PermissionDenied), 0, codes.PermissionDenied},
		"served":  {response(1, codes.OK), 1, codes.OK},
		"empty":   {response(0, codes.OK), 0, codes.OK},
	} {
		for kind, desc := range callKinds {
			if desc == nil || name == "empty" && !desc.ServerStreams {
				continue
			}
			check := func(t *testing.T, conn grpc.ClientConnInterface, headerFirst bool) {
				if replies, code := readAll(bounded(t), conn, desc, headerFirst); replies != tc.replies || code != tc.code {
					t.Errorf("got %d replies and %v, want %d and %v", replies, code, tc.replies, tc.code)
				}
			}
			for _, headerFirst := range []bool{false, true} {
				inEachShop(t, fmt.Sprint(name, "/", kind, "/Header ", headerFirst), func(t *testing.T, s *shop) {
					s.respond(refusal, tc.second)
					check(t, s.connect(grpc.WithStatsHandler(new(slowResend))), headerFirst)
					if name == "refused" {
						s.Want(t, failure)
					}
				})
			}
			inShop(t, name+"/"+kind+"/retrygrpc", throughRetryInterceptor, func(t *testing.T, s *shop) {
				s.respond(refusal, tc.second)
				check(t, s.connect(grpc.WithStatsHandler(new(slowResend))), false)
			})
		}
	}
}

func TestRepeatableStreamIsRetriedAfterTwoRefusals(t *testing.T) {
	for _, headerFirst := range []bool{false, true} {
		inEachShop(t, fmt.Sprint("Header ", headerFirst), func(t *testing.T, s *shop) {
			s.respond(refusal, refusal)
			conn := s.connect(grpc.WithStatsHandler(new(slowResend)))
			if replies, code := readAll(resendable(t), conn, callKinds["server streaming"], headerFirst); replies != 1 || code != codes.OK {
				t.Errorf("got %d replies and %v", replies, code)
			}
		})
	}
}

// The messages of a stream that gRPC has failed to resend are gone, so another stream would succeed
// without them.
func TestWaitForReadyOpensNoStreamWithoutItsMessages(t *testing.T) {
	inShop(t, "client streaming", throughConn, func(t *testing.T, s *shop) {
		restart := func(f *http2.Framer, _ uint32) {
			s.opensAt = time.Now().Add(time.Second)
			_ = f.WriteGoAway(0, http2.ErrCodeNo, nil)
		}
		s.respond(restart, response(1, codes.OK))
		conn := s.connect(grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
		if replies, code := readAll(bounded(t), conn, callKinds["client streaming"], false); code != codes.Unavailable {
			t.Errorf("got %d replies and %v", replies, code)
		}
	})
}
