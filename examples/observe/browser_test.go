package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// tab is a page in a real browser.
type tab struct {
	testing.TB
	ctx      context.Context
	expected *atomic.Value // a part of an error that the test itself provokes
}

// browse starts a headless Chromium.
func browse(t *testing.T) tab {
	t.Helper()
	found := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "headless-shell"} {
		if path, err := exec.LookPath(name); err == nil {
			found = path
			break
		}
	}
	if found == "" {
		if os.Getenv("CI") != "" {
			t.Fatal("there is no Chromium; CI must install one")
		}
		t.Skip("the console is not tested, since there is no Chromium; install one, for example with apt-get install chromium")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(found), chromedp.NoSandbox, chromedp.DisableGPU)
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(stop)
	return tab{TB: t, ctx: ctx}
}

// open opens a page. From then on an error in the browser's console fails the test.
func (b tab) open(url string) tab {
	b.Helper()
	ctx, end := chromedp.NewContext(b.ctx)
	b.Cleanup(end)
	ctx, late := context.WithTimeout(ctx, 5*time.Minute)
	b.Cleanup(late)
	p := tab{b.TB, ctx, new(atomic.Value)}
	p.expected.Store("")
	p.do("about:blank", chromedp.Navigate("about:blank")) // The page must be open before it can be watched.
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for m, err := range chromedp.Console(ctx) {
			if err != nil {
				return
			}
			if part := p.expected.Load().(string); part != "" && strings.Contains(m.Text, part) {
				p.expected.Store("")
				continue
			}
			if m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleWarning {
				p.Errorf("console of %s: %s %s", url, m.Type, m.Text)
			}
		}
	}()
	b.Cleanup(func() { late(); end(); <-watched })
	p.do("the page", chromedp.Navigate(url))
	return p
}

func (b tab) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.Fatalf("%s: %v", what, err)
	}
}

// eval evaluates an expression in the page.
func eval[T any](b tab, js string) T {
	b.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](js))
	if err != nil {
		b.Fatalf("%s: %v", js, err)
	}
	return v
}

// until waits until an expression is true in the page.
func (b tab) until(what, js string) {
	b.Helper()
	deadline := time.Now().Add(2 * wait)
	for !eval[bool](b, js) {
		if time.Now().After(deadline) {
			b.Fatalf("waited in vain for %s; the page says:\n%s", what, eval[string](b, "document.body.innerText"))
		}
		b.do("a moment", chromedp.Sleep(50*time.Millisecond))
	}
}

// says returns an expression that is true if an element contains a text.
func says(element, text string) string {
	quoted, err := json.Marshal(text)
	if err != nil {
		panic(err)
	}
	return `document.querySelector("` + element + `").textContent.includes(` + string(quoted) + `)`
}

// openServices opens the details of all services.
func (b tab) openServices() {
	b.Helper()
	b.until("a service", `document.querySelector("#services .service") !== null`)
	eval[bool](b, `document.querySelectorAll("#services .service").forEach((d) => { d.open = true }), true`)
}

// shoot checks that the page is not wider than the window, at the widths of a desktop and a phone,
// with light and dark colours. It saves screenshots to the directory in the environment variable
// SCREENSHOTS, if that is set.
func (b tab) shoot(name string) {
	b.Helper()
	for _, width := range []int64{1280, 390} {
		for _, scheme := range []string{"light", "dark"} {
			b.do("the size", chromedp.EmulateViewport(width, 900))
			media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
			if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
				b.Fatal(err)
			}
			if wide := eval[int64](b, "document.documentElement.scrollWidth"); wide > width {
				b.Errorf("%s: the page is %d wide on a screen of %d", name, wide, width)
			}
			dir := os.Getenv("SCREENSHOTS")
			if dir == "" {
				continue
			}
			b.do("a moment", chromedp.Sleep(300*time.Millisecond)) // the plots need a moment to adapt to the size
			png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			if err != nil {
				b.Fatal(err)
			}
			file := filepath.Join(dir, strings.Join([]string{name, map[int64]string{1280: "1280", 390: "390"}[width], scheme}, "-")+".png")
			if err := os.WriteFile(file, png, 0o600); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.do("the size", chromedp.EmulateViewport(1280, 900))
}

// evil is a name that runs a script if the page ever uses it as markup.
const evil = `<img/src=x/onerror=pwned=1>`

// TestConsoleInABrowser does what an operator does in an incident: it looks at the console, and
// places and ends an override there.
func TestConsoleInABrowser(t *testing.T) {
	b := browse(t)
	s := shortened()
	s.cycle = false
	f, _ := launch(t, s)

	page := b.open(f.consoles[0])
	page.until("the stream", says("#stream", "live"))
	page.until("the members", says("#mode", "coordinated"))
	page.until("peace", says("#now", "nothing is restricted"))
	page.shoot("healthy")

	// The page shows an incident, and its end. It lasts for long enough to be seen on a busy machine.
	bad := f.backend("payments-a")
	bad.stall(12 * time.Second)
	page.until("the reasons", says("#now", "ed by ")+" && "+says("#now", "attempts"))
	page.until("the log", says("#decisions", "payments / payments-a")+" && "+says("#decisions", "attempts")) // On a busy machine, the local breaker decides first.
	page.shoot("incident")
	page.until("its end", says("#now", "nothing is restricted"))

	// The incident is in the list ten seconds after its end, and opens with the keyboard.
	page.until("the record", says("#incidents", "look at payments")+" && !"+says("#incidents", "ongoing"))
	// On a busy machine, the list also has a shortage of CPU, or a later overload of the other endpoint.
	row := `[...document.querySelectorAll("#incidents tr")].findLast((r) => r.textContent.includes("look at payments"))`
	eval[bool](page, row+`.querySelector("button").focus(), true`)
	page.do("enter", chromedp.KeyEvent(kb.Enter))
	page.until("its calls", says("#incident-services", "Succeeded")+` && document.activeElement.id === "incident-title"`)
	page.until("its endpoint", says("#incident-endpoints", "payments / payments-a"))
	page.until("its plots", `document.querySelectorAll("#incident-plots canvas").length === 2`)
	page.shoot("record")
	page.do("close", chromedp.Click("#incident-close"))
	page.until("the list", `document.querySelector("#incident").hidden && document.activeElement.closest("#incidents") !== null`)

	// An override that is placed with the form reaches another member, and can be ended.
	set := func(field, value string) {
		page.do(field, chromedp.SetValue("#order [name="+field+"]", value))
	}
	eval[bool](page, `document.querySelector("#order [name=service]").value = "search", document.querySelector("#order").dispatchEvent(new Event("input", { bubbles: true }))`)
	set("kind", "force-open")
	set("reason", "to be seen "+evil)
	page.expected.Store("401 (Unauthorized)")
	page.do("send", chromedp.Click("#order-send"))
	page.until("a refusal without the token", says("#order-told", "bearer token"))
	page.do("the token", chromedp.SendKeys("#order [name=token]", f.operator.token))
	page.do("send", chromedp.Click("#order-send"))
	began := time.Now()
	clustertest.Poll(t, "the order at the other member", func() bool {
		for _, e := range diagnostics.Of(f.members[1].cluster).Endpoints() {
			if e.Service == "search" && e.DecidedBy == "operator" && e.AdmitRatio == 0 {
				return true
			}
		}
		return false
	})
	took := time.Since(began)
	t.Logf("from the form to another member in %v", took)
	if late := max(diagnostics.Of(f.members[0].cluster).Health().TickDelay, diagnostics.Of(f.members[1].cluster).Health().TickDelay); took > 2*time.Second && late < 100*time.Millisecond {
		t.Errorf("it took %v", took)
	}
	page.until("the order", says("#overrides", "force-open")+" && "+says("#now", "force-open"))
	other := b.open(f.consoles[1])
	other.until("the order at the other console", says("#overrides", "to be seen "+evil)+" && "+says("#overrides", "you"))
	page.shoot("override")
	set("reason", "seen")
	page.do("end", chromedp.Click("#overrides button"))
	page.until("the order's end", says("#overrides", "None in force"))
	other.until("the order's end at the other console", says("#overrides", "None in force"))

	// An override that conflicts with another operator's needs a confirmation.
	now := time.Now()
	signed, err := gossip.SignOverride(f.operator.key, "observe", gossip.Override{
		Kind: gossip.ForceOpen, Service: "search", Author: "eve", Reason: "it loses data", Issued: now.Add(-time.Second), Expires: now.Add(time.Minute),
	})
	if err != nil {
		t.Fatal(err)
	}
	eves, err := f.members[0].cluster.PlaceOverride(signed)
	if err != nil {
		t.Fatal(err)
	}
	page.until("Eve's order", says("#overrides", "it loses data"))
	set("kind", "force-closed")
	page.expected.Store("409 (Conflict)")
	page.do("send", chromedp.Click("#order-send"))
	page.until("the question", says("#order-told", "this would overrule eve"))
	page.shoot("question")
	page.do("confirm", chromedp.Click("#order-told button"))
	page.until("who is overruled", says("#overrides", "force-open, overruled by "))
	set("reason", "settled")
	for _, o := range []string{"force-closed", eves.Kind.String()} {
		eval[bool](page, `[...document.querySelectorAll("#overrides tr")].find((tr) => tr.textContent.includes("`+o+`")).querySelector("button").click(), true`)
		page.until("the end of "+o, `!`+says("#overrides", o))
	}

	// A name that matches nothing needs a confirmation. One that is copied from a list is accepted.
	set("kind", "retries-off")
	set("service", "payments")
	set("endpoint", "payments-z")
	page.expected.Store("409 (Conflict)")
	page.do("send", chromedp.Click("#order-send"))
	page.until("the question about the name", says("#order-told", `knows no endpoint "payments-z"`)+" && "+says("#order-told button", "Place it anyway"))
	set("endpoint", "payments / payments-a")
	page.do("send", chromedp.Click("#order-send"))
	page.until("the resolved name", says("#order-told", "retries-off of payments / payments-a: in force"))

	// The page shows the names of services, endpoints and members as text, never as markup.
	intrude(t, f)
	page.until("the service", says("#services", evil))
	page.until("the member", says("#members", evil))
	page.openServices()
	page.until("the endpoint", `[...document.querySelectorAll("#services h3")].some((h) => h.textContent.startsWith("<img/src="))`) // The rest of its name is masked.
	if eval[bool](page, `"pwned" in window || document.querySelector("main img") !== null`) {
		t.Error("a name was taken for markup")
	}
	page.shoot("names")
}

// TestShadowModeInABrowser checks that the console of a member in shadow mode shows both what is in
// force and what the cluster advises, and that an override can put all services into that mode, but
// not a single endpoint.
func TestShadowModeInABrowser(t *testing.T) {
	b := browse(t)
	s := shortened()
	s.cycle, s.shadow = false, true
	s.load = .9 // With fewer calls, local limits may apply before the aggregators see enough hung calls.
	f, _ := launch(t, s)

	page := b.open(f.consoles[1])
	page.until("the mode", says("#now", "because of Config.Shadow"))
	page.openServices()
	f.backend("payments-a").stall(12 * time.Second)
	page.until("what would be in force", says("#now", "the cluster would decide: throttled to")+" && "+says("#services", "the cluster would decide: throttled to"))
	page.shoot("shadow")

	other := b.open(f.consoles[0])
	other.until("the members", says("#mode", "coordinated"))
	if !eval[bool](other, `document.querySelector("#watching").hidden`) {
		t.Error("a member that follows the cluster says that it does not")
	}
	choose := func(field, value string) {
		eval[bool](other, `((f) => { f.value = "`+value+`"; return f.dispatchEvent(new Event("input", { bubbles: true })) })(document.querySelector("#order [name=`+field+`]"))`)
	}
	choose("kind", "local-rules")
	if !eval[bool](other, `document.querySelector("#order [name=endpoint]").disabled`) {
		t.Error("local-rules can be placed for one endpoint")
	}
	choose("service", "*")
	choose("reason", "to be seen")
	other.do("the token", chromedp.SendKeys("#order [name=token]", f.operator.token))
	other.do("send", chromedp.Click("#order-send"))
	other.until("the order", says("#overrides", "all services")+" && "+says("#now", "local-rules"))
	other.shoot("local-rules")
	choose("kind", "drain")
	if eval[bool](other, `[...document.querySelectorAll("#known-services option")].some((o) => o.value === "*")`) {
		t.Error("the form suggests draining all services")
	}
}

// TestManyPodsInABrowser checks that the console is readable for a service with the maximum number
// of endpoints: the ejected one comes first, and each of the others has an expandable row.
func TestManyPodsInABrowser(t *testing.T) {
	b := browse(t)
	m, err := gossip.Join(t.Context(), gossip.Config{Cluster: "observe", Bind: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	pod := func(n int) string { return fmt.Sprintf("10.0.0.%d:8080", n) }
	for n := range failover.MaxEndpoints {
		upstream.Resolve(m, "payments").Endpoint(pod(n))
	}
	upstream.Resolve(m, "payments").Endpoint(pod(40)).Join(nil).SetEjectionFunc(func(time.Duration) model.Avoidance {
		return model.Avoidance{Share: .95, Fault: inspect.FaultHangs, Source: inspect.SourceLocal, Age: time.Minute}
	})
	s := httptest.NewServer(console.Handler(m, console.Options{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(s.Close)

	page := b.open(s.URL)
	page.until("what is wrong", says("#now", pod(40))+" && "+says("#now", "unresponsive, ejected"))
	page.openServices()
	page.until("the pod", says("#services .many > :first-child h3", pod(40)))
	page.until("the others", `document.querySelectorAll("#services .line").length === 63`)
	page.shoot("pods") // This leaves the browser window at desktop width.
	if high := eval[int64](page, `document.querySelector("#services").offsetHeight`); high > 1000 {
		t.Errorf("the list is %d high", high)
	}
	page.do("open", chromedp.Click("#services .line summary"))
	page.until("its card", `document.querySelector("#services .line article") !== null && `+says("#services .line article", "Fresh verdicts"))
	page.shoot("pod")
}

// TestPodsComeAndGoInABrowser checks that a page which stays open does not keep the plots of endpoints that
// are gone.
func TestPodsComeAndGoInABrowser(t *testing.T) {
	b := browse(t)
	m, err := gossip.Join(t.Context(), gossip.Config{Cluster: "observe", Bind: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	payments := upstream.Resolve(m, "payments")
	payments.Endpoint("stays")
	var gone []func()
	for n := range 2 { // With more endpoints, most get a row instead of a plot.
		_, done := payments.Hold(fmt.Sprintf("10.0.0.%d:8080", n))
		gone = append(gone, done)
	}
	s := httptest.NewServer(console.Handler(m, console.Options{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(s.Close)

	page := b.open(s.URL)
	page.do("the size", chromedp.EmulateViewport(1280, 900))
	page.openServices()
	const plots = `uPlot.sync("murmuration").plots.length`
	page.until("two plots of each", plots+" === 6")
	for _, done := range gone {
		done()
	}
	page.until("one endpoint", `document.querySelectorAll("#services .card").length === 1`)
	if n := eval[int](page, plots); n != 2 {
		t.Errorf("there are %d plots, want 2", n)
	}
}

// intrude adds a service, an endpoint and a member whose names are evil.
func intrude(t *testing.T, f *fleet) {
	t.Helper()
	g, err := failover.New(evil, failover.Config{Cluster: f.members[0].cluster, Endpoints: []failover.Endpoint{{Name: evil}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
		t.Fatal(err)
	}
	c := memberlist.DefaultLANConfig()
	c.Name, c.BindAddr, c.BindPort, c.AdvertiseAddr, c.Label = evil, "127.0.0.1", 0, "127.0.0.1", "observe"
	c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion = 1, 1, 1
	c.LogOutput = io.Discard
	l, err := memberlist.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Shutdown() })
	if _, err := l.Join([]string{f.members[0].cluster.Addr()}); err != nil {
		t.Fatal(err)
	}
}
