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

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// Options configure a Handler. The zero value gives a read-only console.
type Options struct {
	// Logger receives a line for each viewer that is rejected or too slow, and for each request to
	// place or revoke an override, whether or not it is accepted. Default: slog.Default at the time
	// Handler is called.
	Logger *slog.Logger

	// Authorize is called for each request that places or revokes an override, or that checks an
	// override for conflicts, and for no other request. It returns the sender's name, or an error
	// if the sender is not authorized. The name becomes the Author of an override that this console
	// signs. Default: the console is read-only. Bearer returns an implementation for bearer tokens.
	Authorize func(r *http.Request) (author string, err error)

	// Signer is an operator's private key, with which this process signs the overrides that are
	// placed on its page. An attacker who compromises the process obtains the key. Default: the
	// console accepts only overrides that were signed elsewhere, such as by murmurctl.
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
	"causes.js":               {"causes.js", script},
	"rootcauses.js":           {"rootcauses.js", script},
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

// maxExpensiveRequests is the number of expensive requests that are served concurrently; see
// limitConcurrency.
const maxExpensiveRequests = 4

const (
	overridesPath = "api/v1/overrides" // the only path that accepts POST

	script = "text/javascript; charset=utf-8"
	style  = "text/css; charset=utf-8"
)

// handler serves one member's console.
type handler struct {
	c         diagnostics.View
	log       *slog.Logger
	routes    map[string]http.HandlerFunc
	snapshots snapshotCache

	authorize func(*http.Request) (string, error) // nil: read-only
	signer    ed25519.PrivateKey
	origins   *http.CrossOriginProtection

	busy       chan struct{}       // holds an element for each expensive request in progress
	logLimiter *tokenbucket.Bucket // limits the log lines about refused requests of unknown authors

	mu        sync.Mutex
	viewers   int
	senders   map[string]string              // token owner by ID, for overrides placed through this console
	shutdowns map[*http.Server]chan struct{} // each channel is closed when its server shuts down
}

// Handler returns the console of a member; see the package comment. From this call on the
// member records its history. The handler is safe for concurrent use and keeps no
// goroutine of its own. Handler panics if Options.Validate returns an error.
func Handler(cluster *gossip.Cluster, o Options) http.Handler {
	if err := o.Validate(); err != nil {
		panic(err)
	}
	c := diagnostics.Of(cluster)
	h := &handler{
		c: c, log: o.Logger, snapshots: snapshotCache{c: c, writable: o.Authorize != nil, signs: o.Signer != nil}, shutdowns: map[*http.Server]chan struct{}{}, senders: map[string]string{},
		authorize: o.Authorize, signer: o.Signer, origins: http.NewCrossOriginProtection(),
		busy: make(chan struct{}, maxExpensiveRequests), logLimiter: tokenbucket.New(1, 10),
	}
	h.log = cmp.Or(h.log, slog.Default())
	c.History("", time.Now())
	h.routes = map[string]http.HandlerFunc{
		"api/v1/snapshot": h.snapshot,
		"api/v1/health":   func(w http.ResponseWriter, _ *http.Request) { h.json(w, c.Health()) },
		"api/v1/members":  func(w http.ResponseWriter, _ *http.Request) { h.json(w, list(c.Members())) },
		"api/v1/services": h.limitConcurrency(func(w http.ResponseWriter, _ *http.Request) { h.json(w, list(c.Services())) }),
		"api/v1/endpoints": h.limitConcurrency(func(w http.ResponseWriter, _ *http.Request) {
			h.json(w, list(endpoints(c, c.Decisions(allDecisions))))
		}),
		"api/v1/decisions": h.limitConcurrency(h.decisions),
		"api/v1/history":   h.limitConcurrency(h.history),
		"api/v1/incidents": h.limitConcurrency(h.incidents),
		overridesPath:      h.overrides,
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
	case at == overridesPath && r.Method == http.MethodPost:
		h.change(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		allow := "GET, HEAD"
		if at == overridesPath {
			allow += ", POST"
		}
		head.Set("Allow", allow)
		http.Error(w, "the console accepts only GET and HEAD, and POST to "+overridesPath, http.StatusMethodNotAllowed)
	default:
		h.routes[at](w, r)
	}
}

// route finds the route of a request. With http.ServeMux, r.Pattern shows where the handler is
// mounted. Other routers do not set it, so route then looks for a route at the end of the path.
// Such a router may itself be mounted at the root of a ServeMux; in that case the route is what
// follows the path element "murmuration".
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
		_, p, more = strings.Cut(p, "/")
		if more && h.routes[p] != nil {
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
		w.Header().Set("Cache-Control", "no-cache") // the browser revalidates on every load
		w.Header().Set("ETag", tag)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}

// limitConcurrency serves at most maxExpensiveRequests at a time, because each may need megabytes
// of memory. Further requests wait slightly longer than writeTimeout, which is long enough for
// stalled clients to be dropped.
func (h *handler) limitConcurrency(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		late := time.NewTimer(writeTimeout + time.Second)
		defer late.Stop()
		select {
		case h.busy <- struct{}{}:
			defer func() { <-h.busy }()
			p := &deadlineWriter{ResponseWriter: w}
			serve(p, r)
			if errors.Is(p.err, os.ErrDeadlineExceeded) {
				h.log.Warn("console: a large response was aborted because the viewer stopped reading", "from", r.RemoteAddr, "for", writeTimeout)
			}
		case <-r.Context().Done():
		case <-late.C:
			w.Header().Set("Retry-After", "1")
			http.Error(w, "the console is busy preparing other large responses; try again in a second", http.StatusServiceUnavailable)
		}
	}
}

func (h *handler) json(w http.ResponseWriter, v any) { h.respond(w, http.StatusOK, v) }

// respond writes a status code, and a value as JSON.
func (h *handler) respond(w http.ResponseWriter, status int, v any) {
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
	h.log.Error("console: cannot encode a response as JSON", "error", err)
	http.Error(w, "the response could not be encoded as JSON; this member's log says why", http.StatusInternalServerError)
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
