package combinations

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

func (c *client) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(c.w.dial), grpc.WithNoProxy(),
	}
}

func (s *service) routeOfMethod(method string) string {
	if s.routes && method == streamMethod {
		return configuredRoute
	}
	return ""
}

func (c *client) openConn() {
	conn := must(failovergrpc.NewClient(c.group, c.dialOptions()...))
	conn.Route = c.routeOfMethod
	c.grpc = conn
	c.onClose(func() { conn.Close() })
}

func (c *client) openConnWithDialOptions() {
	ours := failovergrpc.Options{Route: c.routeOfMethod}.DialOptions(c.group)
	conn := must(grpc.NewClient(c.config.Endpoints[0].URL, append(c.dialOptions(), ours...)...))
	c.grpc = conn
	c.onClose(func() { conn.Close() })
}

func (c *client) sendGRPC(ctx context.Context, x *call, d dice) error {
	ctx = metadata.NewOutgoingContext(ctx, x.metadata())
	switch x.mark {
	case withResend:
		ctx = failovergrpc.WithResend(ctx)
	case withoutResend:
		ctx = failovergrpc.WithoutResend(ctx)
	}
	c.w.openFinishes.Add(1)
	options := []grpc.CallOption{
		grpc.WaitForReady(d.chance(.1)),
		grpc.OnFinish(func(error) { c.w.openFinishes.Add(-1) }),
	}
	if x.kind == events || x.kind == duplex {
		return c.sendStream(ctx, x, d, options)
	}
	return c.sendUnary(ctx, x, options)
}

// metadata names the call in a request, a header or a trailer.
func (x *call) metadata() metadata.MD { return metadata.Pairs(callHeader, fmt.Sprint(x.id)) }

func (c *client) sendUnary(ctx context.Context, x *call, options []grpc.CallOption) error {
	request := wrapperspb.Bytes(x.request())
	var reply wrapperspb.BytesValue
	var header, trailer metadata.MD
	defer func() { // The caller owns these again, so a late use by the library is a data race.
		clear(request.Value)
		clear(reply.Value)
		clear(header)
		clear(trailer)
	}()
	options = append(options, grpc.Header(&header), grpc.Trailer(&trailer))
	if err := c.grpc.Invoke(ctx, unaryMethod, request, &reply, options...); err != nil {
		return err
	}
	if !bytes.Equal(reply.Value, x.response()) {
		c.w.violate("response", "%v has received another reply", x)
	}
	if !slices.Equal(trailer.Get(callHeader), x.metadata().Get(callHeader)) {
		c.w.violate("response", "%v has the trailer %v", x, trailer)
	}
	return nil
}

func (c *client) sendStream(ctx context.Context, x *call, d dice, options []grpc.CallOption) error {
	var sender sync.WaitGroup
	defer sender.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: x.kind == duplex}, streamMethod, options...)
	if err != nil {
		return err
	}
	messages, pause := 1, pick(d, 0, 0, 10*ms, 100*ms)
	if x.kind == duplex {
		messages = pick(d, 1, 2, 4)
		sender.Go(func() { x.sendMessages(ctx, stream, messages, pause) })
	} else {
		x.sendMessages(ctx, stream, messages, pause) // Generated code sends before it returns the stream.
	}
	if d.chance(.3) {
		stream.Header()
	}
	leaves := x.mayLeave() && d.chance(.1)
	for n := 0; ; n++ {
		var reply wrapperspb.BytesValue
		if err := stream.RecvMsg(&reply); err != nil {
			stream.Trailer()
			return x.checkEndOfStream(err, n, repliesPerMessage*messages)
		}
		if !bytes.Equal(reply.Value, x.reply(n)) {
			c.w.violate("response", "%v: message %d is wrong", x, n)
		}
		if leaves {
			return errLeft
		}
	}
}

// message returns the nth message of a stream's client.
func (x *call) message(n int) []byte {
	if n == 0 {
		return x.request()
	}
	return content(x.id, byte(n), 16)
}

// reply returns the nth message of a stream's server.
func (x *call) reply(n int) []byte { return content(x.id, byte(n), x.download) }

// sendMessages leaves it to RecvMsg to report an error.
func (x *call) sendMessages(ctx context.Context, stream grpc.ClientStream, count int, pause time.Duration) {
	for n := range count {
		if !sleep(ctx, pause) {
			return
		}
		if stream.SendMsg(wrapperspb.Bytes(x.message(n))) != nil {
			return
		}
	}
	stream.CloseSend()
}

// checkEndOfStream returns the result of a stream whose RecvMsg has returned err.
func (x *call) checkEndOfStream(err error, received, want int) error {
	if err != io.EOF {
		return err
	}
	if received != want {
		x.service.w.violate("response", "%v has ended after %d of %d messages", x, received, want)
	}
	return nil
}
