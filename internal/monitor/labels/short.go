package labels

import (
	"net/url"
	"strings"
)

// unparsable is the name of an endpoint whose URL has no host. OpenTelemetry uses it for unknown values.
const unparsable = "_OTHER"

// Short returns the name of an endpoint in metrics, alerts and spans. An endpoint without a name is
// known by its URL, of which only the host is kept, because the rest may be secret. In a gRPC target
// such as dns://resolver/host:port, the host is the path.
func Short(endpoint string) string {
	if strings.Contains(endpoint, "://") {
		u, err := url.Parse(endpoint)
		if err != nil {
			return unparsable
		}
		endpoint = u.Host
		if u.Scheme != "http" && u.Scheme != "https" {
			endpoint = strings.TrimPrefix(u.Path, "/")
		}
		if endpoint == "" {
			return unparsable
		}
	}
	return strings.ToValidUTF8(endpoint, "?")
}
