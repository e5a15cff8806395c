package console

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
)

const maxBody = 8 << 10 // bytes of the body of a POST

// Bearer returns a function for Options.Authorize that tells authors apart by their bearer
// tokens. The map has the token of each author; an author whose token is empty is not let in. White space, quotes and a
// byte-order mark around a token do not count, since files and what is read from them often have them.
// Send tokens only over TLS or within a trusted network.
func Bearer(tokens map[string]string) func(*http.Request) (author string, err error) {
	sums := map[[sha256.Size]byte]string{}
	for author, token := range tokens {
		if token = textutil.TrimVariable(token); token != "" {
			sums[sha256.Sum256([]byte(token))] = author
		}
	}
	return func(r *http.Request) (author string, err error) {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if !strings.EqualFold(scheme, "Bearer") {
			return "", errors.New("the request needs a bearer token, in the header Authorization: Bearer TOKEN")
		}
		sum := sha256.Sum256([]byte(textutil.TrimVariable(token)))
		for known, who := range sums { // always compares with all, so that the time taken reveals nothing
			if subtle.ConstantTimeCompare(known[:], sum[:]) == 1 {
				author = who
			}
		}
		if author == "" {
			return "", errors.New("unknown bearer token")
		}
		return author, nil
	}
}

// order is the body of a POST. It has an override that is already signed, the fields of one
// for this console to sign, or the ID of one to revoke.
type order struct {
	Signed []byte `json:"signed"`

	Kind     gossip.OverrideKind `json:"kind"`
	Service  string              `json:"service"`
	Endpoint string              `json:"endpoint"`
	Reason   string              `json:"reason"`
	Seconds  float64             `json:"seconds"` // how long the override is to be in force
	Over     *string             `json:"over"`    // see handler.contradicts; nil: do not ask

	Revoke string `json:"revoke"` // ID of the override to end
}

// fault is an error together with the HTTP status of its answer.
type fault struct {
	status int
	err    error
}

func (f *fault) Error() string { return f.err.Error() }

func faultf(status int, format string, args ...any) *fault {
	return &fault{status, fmt.Errorf(format, args...)}
}

// overrides answers with the overrides in force, and with what this console lets people change.
func (h *handler) overrides(w http.ResponseWriter, r *http.Request) {
	q, sender := h.asked(r)
	h.json(w, struct {
		Cluster string `json:"cluster"`
		overrides
		Writable bool      `json:"writable"`
		Signs    bool      `json:"signs"`
		Question *question `json:"question,omitempty"`
		Sender   string    `json:"sender,omitempty"`
	}{h.c.Name(), toldOverrides(h.c.Overrides()), h.authorize != nil, h.signer != nil, q, sender})
}

// change handles the POST that places or revokes an override.
func (h *handler) change(w http.ResponseWriter, r *http.Request) {
	author, o, err := h.changed(r)
	if err != nil {
		if h.audits.Allow() || author != "" {
			h.log.Warn("console: a request to place or revoke an override was refused", "by", author, "from", r.RemoteAddr, "error", err)
		}
		status := http.StatusUnprocessableEntity
		var f *fault
		if errors.As(err, &f) {
			status = f.status
		}
		var q *question
		if errors.As(err, &q) {
			h.answer(w, http.StatusConflict, map[string]any{"error": q.Text, "over": q.Over})
			return
		}
		if status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", "Bearer")
		}
		h.answer(w, status, map[string]string{"error": err.Error()})
		return
	}
	what := "console: an override was placed"
	if o.Revoked {
		what = "console: an override was revoked"
	}
	h.log.Warn(what, "by", author, "from", r.RemoteAddr, "override", o.Kind.String(),
		"service", o.Service, "endpoint", o.Endpoint, "revoked", o.Revoked, "id", o.ID)
	h.answer(w, http.StatusCreated, map[string]any{"override": told(o), "note": h.note(&o)})
}

// clockMost is how far this host's clock may be off before its member may refuse orders that others obey, or end them at another time.
const clockMost = 30 * time.Second

// apart says that a member's clock is that far behind those of most others, or returns "".
func apart(behind time.Duration) string {
	way := "behind"
	if behind < 0 {
		way = "ahead of"
	}
	if behind.Abs() <= clockMost {
		return ""
	}
	return fmt.Sprintf("the clock of this member's host is %v %s those of most others, so they may refuse this, or end it earlier or later; synchronize the clocks, as by NTP", behind.Abs().Round(time.Second), way)
}

// note warns the author of an accepted override if it has no effect on this member, or that of a revocation
// if another override now decides instead.
func (h *handler) note(o *gossip.Override) string {
	if clocks := apart(h.c.Health().ClockBehind); clocks != "" {
		return clocks
	}
	if o.Revoked {
		for _, x := range h.c.Overrides() {
			if model.Overlap(&x, o) {
				return "another override is still in force there, which you can revoke too: " + x.Kind.String() + ", ID " + x.ID + ", by " + x.Author
			}
		}
		return ""
	}
	if !o.Kind.Known() {
		return "this member does not know overrides of " + o.Kind.String() + ": it passes this one on, and only members of a later version obey it"
	}
	for _, x := range h.c.Overrides() {
		if x.ID != o.ID && x.Outranks(o) {
			return "this override has no effect while another one is in force, which you can revoke: ID " + x.ID + ", by " + x.Author
		}
	}
	if o.Service == model.AllServices {
		if o.Kind.NoEndpoint() {
			return ""
		}
		return "this has no effect, since only " + model.LocalRules.String() + " can be for all services: revoke it, and place one for each service"
	}
	known, found, watches := false, false, false
	var meant *gossip.Endpoint // if the service has the name under which lists show an endpoint
	for _, e := range h.c.Endpoints() {
		if o.Endpoint == "" && strings.ReplaceAll(o.Service, " ", "") == e.Service+"/"+e.Name {
			meant = &e
		}
		if e.Service == o.Service {
			known = true
			found = found || o.Endpoint == "" || e.Name == o.Endpoint
			watches = watches || e.Shadow != nil && !o.Kind.NoEndpoint()
		}
	}
	switch {
	case !known && meant != nil:
		return "this has no effect, since no service has that name: revoke it, and give the service " + meant.Service + " and the endpoint " + meant.Name + " separately"
	case !known:
		return "sent to all members, but this one calls no endpoint of that service; check the name, unless others do"
	case !found:
		return "sent to all members, but this one does not use that endpoint; check the name, unless others use it"
	case watches:
		return "sent to all members, but this one is in shadow mode, and obeys no order about this service; only members that follow the cluster do"
	}
	return ""
}

// changed checks a POST and places the override that it has. The author is "" until the
// request has been authorized.
func (h *handler) changed(r *http.Request) (author string, o gossip.Override, err error) {
	if h.authorize == nil {
		return "", o, faultf(http.StatusForbidden, "this console is read-only, since its Options.Authorize is not set; use the console of a member that has it set")
	}
	if err := h.origins.Check(r); err != nil {
		return "", o, &fault{http.StatusForbidden, err}
	}
	if author, err = h.authorize(r); err != nil {
		return "", o, &fault{http.StatusUnauthorized, err}
	}
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return author, o, faultf(http.StatusUnsupportedMediaType, "the Content-Type must be application/json")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	switch {
	case err != nil:
		return author, o, &fault{http.StatusBadRequest, err}
	case len(body) > maxBody:
		return author, o, faultf(http.StatusRequestEntityTooLarge, "the body is longer than %d bytes", maxBody)
	}
	var want order
	if err := json.Unmarshal(body, &want); err != nil {
		return author, o, faultf(http.StatusBadRequest, "the body cannot be decoded: %w", err)
	}
	if want.Signed == nil {
		if want.Signed, err = h.sign(author, &want); err != nil {
			return author, o, err
		}
	}
	if o, err = h.c.PlaceOverride(want.Signed); err == nil {
		h.sentBy(&o, author)
	}
	return author, o, err
}

// sign signs the override or the revocation that an author wants, with Options.Signer.
func (h *handler) sign(author string, want *order) ([]byte, error) {
	if h.signer == nil {
		return nil, faultf(http.StatusForbidden, "this console does not sign overrides, since its Options.Signer is not set; place or revoke them with murmurctl")
	}
	if want.Revoke != "" {
		for _, o := range h.c.Overrides() {
			if o.ID == want.Revoke {
				return h.signed(o.Revocation(author, want.Reason, time.Now().UTC().Truncate(time.Second)))
			}
		}
		return nil, faultf(http.StatusNotFound, "no override with the ID %.40q is in force", want.Revoke)
	}
	now := time.Now().UTC().Truncate(time.Second)
	o := gossip.Override{
		Kind: want.Kind, Service: want.Service, Endpoint: want.Endpoint, Author: author, Reason: want.Reason,
		Issued: now, Expires: now.Add(time.Duration(min(max(want.Seconds, 0), 1e7) * float64(time.Second))),
	}
	if want.Over != nil {
		o.Key = override.KeyName(h.signer.Public().(ed25519.PublicKey))
		if q := h.contradicts(&o, author, *want.Over); q != nil {
			return nil, q
		}
	}
	return h.signed(o)
}

func (h *handler) signed(o gossip.Override) ([]byte, error) {
	b, err := gossip.SignOverride(h.signer, h.c.Name(), o)
	if err != nil {
		return nil, &fault{http.StatusBadRequest, err}
	}
	return b, nil
}

// Validate returns an error that names every fault of the options, or nil.
func (o Options) Validate() error {
	var errs []error
	if o.Signer != nil && len(o.Signer) != ed25519.PrivateKeySize {
		errs = append(errs, fmt.Errorf("console: Options.Signer has %d bytes; an ed25519 private key has %d; gossip.ParseOperatorPrivate reads one from PEM", len(o.Signer), ed25519.PrivateKeySize))
	}
	if o.Signer != nil && o.Authorize == nil {
		errs = append(errs, errors.New("console: Options.Signer is set, but nobody may place overrides, since Options.Authorize is not set"))
	}
	return errors.Join(errs...)
}
