package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model"
)

// question is what somebody has to confirm before an order counts that contradicts one of another person.
type question struct {
	Text string   `json:"text"`
	Over []string `json:"over"` // the IDs of the orders that it contradicts, by which it is confirmed
}

func (q *question) Error() string { return q.Text }

// contradicts returns the question that an order raises, or nil. token is whom Options.Authorize takes the sender for, if that is
// known. over has the beginnings of the IDs of orders that the author knows of, separated by commas.
func (h *handler) contradicts(o *gossip.Override, token, over string) *question {
	inForce := make([]*model.Override, 0)
	for _, x := range h.c.Overrides() {
		inForce = append(inForce, &x)
	}
	is := *o // as it will be: later than all others
	is.Issued = is.Issued.Add(time.Second)
	known := strings.FieldsFunc(over, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	asks := func(x *model.Override) bool {
		return h.others(x, o, token) && !slices.ContainsFunc(known, func(id string) bool { return strings.HasPrefix(x.ID, id) })
	}
	q := &question{}
	for _, x := range inForce {
		if is.Overrules(x) && asks(x) {
			q.Text = cmp.Or(q.Text, "this would overrule "+ordered(x))
			q.Over = append(q.Over, x.ID)
		}
	}
	for _, x := range is.LeavesNothing(inForce, h.endpointsOf(o.Service)) {
		if asks(x) && !slices.Contains(q.Over, x.ID) {
			q.Text = cmp.Or(q.Text, fmt.Sprintf("nothing of %s would be left, because of %s", o.Service, ordered(x)))
			q.Over = append(q.Over, x.ID)
		}
	}
	if len(q.Over) == 0 {
		return nil
	}
	if more := len(q.Over) - 1; more > 0 {
		q.Text += fmt.Sprintf(", and of %d more", more)
	}
	return q
}

// others reports whether somebody else than the author of o has ordered x. Names alone do not tell: on a shared host everybody may
// have the same. So who has another key or token is another person, too. The token is known of orders that came through this console.
func (h *handler) others(x, o *model.Override, token string) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	h.mu.Lock()
	sent := h.senders[x.ID]
	h.mu.Unlock()
	return x.Author != o.Author || differ(x.Key, o.Key) || differ(sent, token)
}

// sentBy remembers whose token an order in force came with.
func (h *handler) sentBy(o *gossip.Override, token string) {
	inForce := h.c.Overrides()
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.senders, func(id, _ string) bool {
		return !slices.ContainsFunc(inForce, func(x gossip.Override) bool { return x.ID == id })
	})
	if !o.Revoked {
		h.senders[o.ID] = token
	}
}

// ordered says who has ordered what, when and why.
func ordered(x *model.Override) string {
	return fmt.Sprintf("%s, who ordered %v of %s %v ago: %q", x.Author, x.Kind, model.Scope(x), time.Since(x.Issued).Round(time.Second), x.Reason)
}

func (h *handler) endpointsOf(service string) (names []string) {
	for _, e := range h.c.Endpoints() {
		if e.Service == service {
			names = append(names, e.Name)
		}
	}
	return names
}

// asked returns the question that the order in a request's query raises, or nil if there is none, and whom Options.Authorize takes
// the sender for.
func (h *handler) asked(r *http.Request) (q *question, token string) {
	query := r.URL.Query()
	o := gossip.Override{
		Service: query.Get("service"), Endpoint: query.Get("endpoint"), Author: query.Get("author"), Key: query.Get("key"), Issued: time.Now(),
	}
	if o.Kind.UnmarshalText([]byte(query.Get("kind"))) != nil {
		return nil, "" //nolint:nilerr // it asks about no order
	}
	if h.authorize != nil {
		if who, err := h.authorize(r); err == nil {
			token = who
		}
	}
	return h.contradicts(&o, token, query.Get("over")), token
}

// overruledBy returns the override because of which x has no effect, or nil.
func overruledBy(x *gossip.Override, all []gossip.Override) *gossip.Override {
	for i := range all {
		if o := &all[i]; o.ID != x.ID && o.Outranks(x) {
			return o
		}
	}
	return nil
}
