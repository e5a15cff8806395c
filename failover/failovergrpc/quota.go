package failovergrpc

import (
	"context"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
)

// reportToQuotas passes the rate limit metadata of an attempt's response, if it got one, to the
// group's quotas.
func (c *call) reportToQuotas(a *attempt, err error) {
	if !access.To(c.group).HasQuotas() || err != nil && !a.gotResponse() {
		return
	}
	md := metadata.Join(a.header, a.trailer)
	s := status.Convert(err)
	refused := s.Code() == codes.ResourceExhausted && !a.failedLocally(s)
	if wait, hasPushback := pushback(a, s); refused && hasPushback && wait > 0 {
		md.Set("retry-after", strconv.FormatFloat(wait.Seconds(), 'f', 3, 64))
	}
	reportToTicket(a, md, refused)
}

// gotResponse reports whether the server has sent headers or a status. Without a statsHandler only
// their metadata shows that.
func (a *attempt) gotResponse() bool {
	hasTrailer := a.madeStream() && len(a.trailer) > 0
	return a.saw(seenHeaders|seenStatus) || len(a.header) > 0 || hasTrailer
}

// reportToQuotas passes the first response of a stream, or its end, to the group's quotas.
func (o *streamAttempt) reportToQuotas(err error) {
	switch {
	case !access.To(o.stream.group).HasQuotas():
	case err != nil:
		o.stream.reportToQuotas(o.attempt, err)
	default:
		if md, err := o.inner.Header(); err == nil {
			reportToTicket(o, md, false)
		}
	}
}

// holdSlots keeps the stream's slots in concurrency quotas until it ends. It also watches the
// context, because a stream that an interceptor has created may never report its end.
func (o *streamAttempt) holdSlots() {
	if !access.To(o.stream.group).HasQuotas() {
		return
	}
	if end := acquire.EndWith(o.stream.ctx, acquire.Keep(o)); end != nil {
		o.slots.Store(&end)
	}
}

func (o *streamAttempt) releaseSlots() {
	if end := o.slots.Swap(nil); end != nil {
		(*end)()
	}
}

// reportToTicket passes a response's metadata to the Ticket of a context, if it has one.
func reportToTicket(ctx context.Context, md map[string][]string, refused bool) {
	if c := acquire.TicketOf(ctx); c != nil {
		c.Answered(md, refused)
	}
}
