package main

// A suite is the tests of another project.
type suite struct {
	name     string
	module   string   // path@version; empty for the standard library and for this module
	packages []string // patterns, as for the go command
	client   client
	flags    []string // for the test binary
}

// A client describes how to make a suite send through Murmuration's client.
type client struct {
	edits []edit
	test  string // source of a test file that is added to each package, without its package clause; it may use what the edits add
}

// An edit replaces a piece of a source file, which occurs in it exactly once.
type edit struct{ library, file, old, new string }

var suites = []suite{
	{name: "net/http", packages: []string{"net/http"}, client: overHTTP, flags: []string{"-test.short"}},
	{name: "connect-go", module: "connectrpc.com/connect/v2@v2.2.1", packages: []string{"connectrpc.com/connect/v2/connecthttp"}, client: overHTTP},
	{name: "go-github", module: "github.com/google/go-github/v93@v93.0.0", packages: []string{"github.com/google/go-github/v93/github"}, client: overHTTP},
	{name: "azcore", module: "github.com/Azure/azure-sdk-for-go/sdk/azcore@v1.25.0", packages: []string{"github.com/Azure/azure-sdk-for-go/sdk/azcore/..."}, client: overHTTP},
	{name: "interop", packages: []string{"./interop"}},
}

// overHTTP inserts Murmuration's transport into every http.Client, because tests create their
// clients in many places.
var overHTTP = client{
	edits: []edit{{"net/http", "client.go", "func (c *Client) transport() RoundTripper {\n", `
// SendBy returns the RoundTripper to use in place of a Client's own.
var SendBy = func(own RoundTripper) RoundTripper { return own }

func (c *Client) transport() RoundTripper { return SendBy(c.ownTransport()) }

func (c *Client) ownTransport() RoundTripper {
`}},
	test: `
import (
	"net/http"

	"github.com/murmuration-go/murmuration/benchmarks/clients/overhttp"
)

func init() { http.SendBy = overhttp.Chosen }
`}
