package publicname

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/address"
)

// noLabel is the label of a URL that yields none. OpenTelemetry uses it for unknown values.
const noLabel = "_OTHER"

// labelOf shortens a public name for metrics, alerts and spans. Of an HTTP URL it keeps the host. Of
// any other URL it keeps the path, which is the host in a gRPC target such as dns:///host:port.
func labelOf(public string) string {
	if !strings.Contains(public, "://") {
		return strings.ToValidUTF8(public, "?")
	}
	u, err := url.Parse(public)
	if err != nil {
		return noLabel
	}
	label := strings.TrimPrefix(u.Path, "/")
	if u.Scheme == "http" || u.Scheme == "https" || strings.Contains(u.Path, address.Mask) {
		label = cmp.Or(u.Host, label)
	}
	return strings.ToValidUTF8(cmp.Or(label, noLabel), "?")
}

// separateLabels labels URLs by their hosts if different hosts would share a label, as
// postgres://a/shop and postgres://b/shop would.
func separateLabels(all map[string]names) {
	firstHost := map[string]string{}
	shared := map[string]bool{}
	for _, n := range all {
		host := n.host()
		if first, seen := firstHost[n.label]; !seen {
			firstHost[n.label] = host
		} else if first != host {
			shared[n.label] = true
		}
	}
	for name, n := range all {
		if shared[n.label] {
			all[name] = names{public: n.public, label: n.host()}
		}
	}
}

// host returns the host of a URL, and the label of any other name.
func (n names) host() string {
	if n.public == n.label {
		return n.label
	}
	if u, err := url.Parse(n.public); err == nil && u.Query().Get("host") != "" {
		return u.Query().Get("host")
	}
	return cmp.Or(address.Parse(n.public).Host, n.label)
}
