package console

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/gossip"
)

// Options configure a Handler. The zero value gives a read-only console.
type Options struct {
	// Logger receives a line for each viewer that is turned away or too slow, and for
	// each request that tries to change something, whether or not it is refused.
	// Default: slog.Default at the time of the call of Handler.
	Logger *slog.Logger

	// Authorize is called for each request that wants to change something, or asks whether that
	// would contradict somebody, and for no other. It returns who sent the request, or an error if that is not allowed. The
	// author becomes the Author of an override that this console signs. Default: nobody
	// may change anything; the console is read-only. Bearer returns one for bearer tokens.
	Authorize func(r *http.Request) (author string, err error)

	// Signer is an operator's private key, with which this process signs the overrides
	// that are placed on its page. Whoever breaks into the process gets the key. Default:
	// the console accepts only overrides that were signed elsewhere, as by murmurctl.
	Signer ed25519.PrivateKey
}

//go:embed web
var web embed.FS

// pages maps the path at which a file is served to the file and its content type.
var pages = map[string]struct{ file, kind string }{
	"":                        {"index.html", "text/html; charset=utf-8"},
	"app.js":                  {"app.js", script},
	"page.js":                 {"page.js", script},
	"overrides.js":            {"overrides.js", script},
	"dom.js":                  {"dom.js", script},
	"status.js":               {"status.js", script},
	"services.js":             {"services.js", script},
	"decisions.js":            {"decisions.js", script},
	"incidents.js":            {"incidents.js", script},
	"plots.js":                {"plots.js", script},
	"words.js":                {"words.js", script},
	"style.css":               {"style.css", style},
	"icon.svg":                {"icon.svg", "image/svg+xml"},
	"uplot/uPlot.iife.min.js": {"uplot/uPlot.iife.min.js", script},
	"uplot/uPlot.min.css":     {"uplot/uPlot.min.css", style},
	"uplot/LICENSE":           {"uplot/LICENSE", "text/plain; charset=utf-8"},
}

// mostBusy is how many of the expensive requests are served at the same time; see few.
const mostBusy = 4

const (
	placing = "api/v1/overrides" // the only path that accepts POST

	script = "text/javascript; charset=utf-8"
	style  = "text/css; charset=utf-8"
)

// handler serves one member's console.
type handler struct {
	c      *gossip.Cluster
	log    *slog.Logger
	routes map[string]http.HandlerFunc
	board  board

	authorize func(*http.Request) (string, error) // nil: read-only
	signer    ed25519.PrivateKey
	origins   *http.CrossOriginProtection

	busy   chan struct{} // holds an element for each expensive request in progress
	audits *rate.Limiter // limits the log lines about refused requests of unknown authors

	mu      sync.Mutex
	viewers int
	senders map[string]string              // who sent the orders in force that came through this console, by their IDs
	ending  map[*http.Server]chan struct{} // each channel is closed when its server shuts down
}

// Handler returns the console of a member; see the package comment. From this call on the
// member records its history. The handler is safe for concurrent use and keeps no
// goroutine of its own. Handler panics if Options.Validate returns an error.
func Handler(c *gossip.Cluster, o Options) http.Handler {
	if err := o.Validate(); err != nil {
		panic(err)
	}
	h := &handler{
		c: c, log: o.Logger, board: board{c: c, writable: o.Authorize != nil, signs: o.Signer != nil}, ending: map[*http.Server]chan struct{}{}, senders: map[string]string{},
		authorize: o.Authorize, signer: o.Signer, origins: http.NewCrossOriginProtection(),
		busy: make(chan struct{}, mostBusy), audits: rate.NewLimiter(1, 10),
	}
	h.log = cmp.Or(h.log, slog.Default())
	c.History("", time.Now())
	h.routes = map[string]http.HandlerFunc{
		"api/v1/snapshot":  h.snapshot,
		"api/v1/health":    func(w http.ResponseWriter, _ *http.Request) { h.json(w, c.Health()) },
		"api/v1/members":   func(w http.ResponseWriter, _ *http.Request) { h.json(w, list(c.Members())) },
		"api/v1/services":  h.few(func(w http.ResponseWriter, _ *http.Request) { h.json(w, list(c.Services())) }),
		"api/v1/endpoints": h.few(func(w http.ResponseWriter, _ *http.Request) { h.json(w, list(endpoints(c, c.Decisions(allDecisions)))) }),
		"api/v1/decisions": h.few(h.decisions),
		"api/v1/history":   h.few(h.history),
		"api/v1/incidents": h.few(h.incidents),
		placing:            h.overrides,
		"api/v1/stream":    h.stream,
	}
	for at, p := range pages {
		h.routes[at] = static(p.file, p.kind)
	}
	return h
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	head := w.Header()
	head.Set("Content-Security-Policy", "default-src 'self'; style-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'")
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Referrer-Policy", "no-referrer")
	head.Set("Cache-Control", "no-store")
	at, known := h.route(r)
	asked, _, _ := strings.Cut(cmp.Or(r.RequestURI, r.URL.Path), "?") // the path before any http.StripPrefix
	switch {
	case !known:
		http.Error(w, "the console has no such page", http.StatusNotFound)
	case at == "" && !strings.HasSuffix(asked, "/"): // the page's relative links need the slash
		head.Set("Location", "./"+path.Base(asked)+"/")
		w.WriteHeader(http.StatusTemporaryRedirect)
	case at == placing && r.Method == http.MethodPost:
		h.change(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		allow := "GET, HEAD"
		if at == placing {
			allow += ", POST"
		}
		head.Set("Allow", allow)
		http.Error(w, "the console accepts only GET and HEAD, and POST to "+placing, http.StatusMethodNotAllowed)
	default:
		h.routes[at](w, r)
	}
}

// route finds the route that a request is for. With http.ServeMux, r.Pattern tells where the
// handler is mounted. Other routers do not tell, so route then looks for a route at the end
// of the path. Such a router may itself be mounted at the root of a ServeMux; in that case the
// route is what follows the path element "murmuration".
func (h *handler) route(r *http.Request) (at string, known bool) {
	p := strings.TrimPrefix(r.URL.Path, "/")
	_, mount, _ := strings.Cut(r.Pattern, "/") // a pattern is [METHOD ][HOST]/[PATH]
	at = strings.TrimPrefix(p, mount)
	if h.routes[at] != nil {
		return at, true
	}
	if _, ours, ok := strings.Cut("/"+p, "/murmuration/"); ok && mount == "" && h.routes[ours] != nil {
		return ours, true
	}
	for more := r.Pattern == "" || strings.ContainsAny(mount, "{*"); more; {
		if _, p, more = strings.Cut(p, "/"); more && h.routes[p] != nil {
			return p, true
		}
	}
	return "", false
}

func static(file, kind string) http.HandlerFunc {
	body, err := web.ReadFile("web/" + file)
	if err != nil {
		panic(err) // the file is compiled in
	}
	sum := sha256.Sum256(body)
	tag := `"` + hex.EncodeToString(sum[:8]) + `"`
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", kind)
		w.Header().Set("Cache-Control", "no-cache") // the browser asks each time whether the file has changed
		w.Header().Set("ETag", tag)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}

// few serves at most mostBusy requests at the same time, since each may need megabytes. The others wait until the
// viewers who hold them up have been dropped.
func (h *handler) few(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		late := time.NewTimer(takeWithin + time.Second)
		defer late.Stop()
		select {
		case h.busy <- struct{}{}:
			defer func() { <-h.busy }()
			p := &prompt{ResponseWriter: w}
			serve(p, r)
			if errors.Is(p.err, os.ErrDeadlineExceeded) {
				h.log.Warn("console: a large answer broke off, because the viewer did not read on", "from", r.RemoteAddr, "for", takeWithin)
			}
		case <-r.Context().Done():
		case <-late.C:
			w.Header().Set("Retry-After", "1")
			http.Error(w, "the console is busy preparing other large answers; try again in a second", http.StatusServiceUnavailable)
		}
	}
}

func (h *handler) json(w http.ResponseWriter, v any) { h.answer(w, http.StatusOK, v) }

// answer sends a status, and a value as JSON.
func (h *handler) answer(w http.ResponseWriter, status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		h.fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the viewer has gone
}

func (h *handler) fail(w http.ResponseWriter, err error) {
	h.log.Error("console: cannot encode an answer as JSON", "error", err)
	http.Error(w, "the answer could not be encoded as JSON; this member's log says why", http.StatusInternalServerError)
}

func write(w http.ResponseWriter, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // an error means that the viewer has gone
}

// list returns an empty slice for a nil one, so that the JSON has [] and not null.
func list[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
