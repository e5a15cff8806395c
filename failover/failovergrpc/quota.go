package failovergrpc

import (
	"context"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// tellQuotas tells the group's quotas what the vendor says with its answer to an attempt, if there was one.
func (c *call) tellQuotas(a *attempt, err error) {
	if !c.group.HasQuotas() || err != nil && !a.gotAnswer() {
		return
	}
	said := metadata.Join(a.header, a.trailer)
	s := status.Convert(err)
	refused := s.Code() == codes.ResourceExhausted && !a.failedHere(s.Code())
	if wait, told := pushback(a, s); refused && told && wait > 0 {
		said.Set("retry-after", strconv.FormatFloat(wait.Seconds(), 'f', 3, 64))
	}
	tellTicket(a, said, refused)
}

// gotAnswer reports whether the server has sent headers or a status. Without a statsHandler only their metadata show that.
func (a *attempt) gotAnswer() bool {
	return a.saw(seenHeaders|seenStatus) || len(a.header) > 0 || a.madeStream() && len(a.trailer) > 0
}

// tellQuotas does the same for the first answer on a stream, or its end.
func (o *opened) tellQuotas(err error) {
	switch {
	case !o.stream.group.HasQuotas():
	case err != nil:
		o.stream.tellQuotas(o.attempt, err)
	default:
		if said, err := o.inner.Header(); err == nil {
			tellTicket(o, said, false)
		}
	}
}

// keepPlaces counts the stream in limits on calls at the same time until it ends.
func (o *opened) keepPlaces() {
	if !o.stream.group.HasQuotas() {
		return
	}
	if end := limits.Keep(o); end != nil {
		o.places.Store(&end)
	}
}

func (o *opened) freePlaces() {
	if end := o.places.Swap(nil); end != nil {
		(*end)()
	}
}

// tellTicket tells the Ticket that a context belongs to, if any, what the vendor says.
func tellTicket(ctx context.Context, said map[string][]string, refused bool) {
	if c := limits.TicketOf(ctx); c != nil {
		c.Answered(said, refused)
	}
}
