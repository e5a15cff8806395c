# Every rule says why it is here. What is not listed is off.
version: "2"

run:
  timeout: 10m

linters:
  default: none
  enable:
    - bodyclose # a response left open leaks its connection, the very fault this library is to prevent
    - containedctx # a context kept in a struct outlives its call
    - copyloopvar # leftovers from before Go 1.22 mislead readers
    - durationcheck # time.Second * time.Second compiles
    - errcheck # an error nobody looked at is an incident nobody saw
    - errname # ErrX for values and XError for types: callers match by them
    - errorlint # errors are wrapped here; == and type switches miss what is wrapped
    - exhaustive # a state added later must not fall through a switch unseen
    - gocritic # catches slips that compile
    - govet # the compiler's own second look
    - ineffassign # a value never read is a decision never taken
    - makezero # append after make with a length gives zero values nobody meant
    - misspell # docs are read during incidents
    - nilerr # returning nil where an error was found hides it
    - noctx # a request without a context cannot be cancelled
    - nolintlint # an exception must name its rule and its reason
    - predeclared # shadowing len or cap confuses the next reader
    - revive # exported names carry a comment; see the settings
    - rowserrcheck # cheap to keep, and examples may grow a store
    - staticcheck # the best set of checks there is for Go
    - unconvert # a conversion that does nothing suggests that it does
    - unparam # a parameter that is always the same is a lie about what varies
    - unused # dead code is read as if it mattered
    - usestdlibvars # http.MethodGet says more than "GET"
    - wastedassign # the same as ineffassign, across branches
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # to a terminal or a table: nothing could be done
    errorlint:
      asserts: false # identity is meant where the library looks at what it made itself
      comparison: false # the same
    exhaustive:
      default-signifies-exhaustive: true # a default is a decision about what is added later
    gocritic:
      disabled-checks:
        - ifElseChain # a matter of taste
        - singleCaseSwitch # the same
    revive:
      rules:
        - name: exported # what users import is documented
        - name: package-comments # and so is every package
        - name: context-as-argument # the first parameter, as everywhere
        - name: error-return # the last result, as everywhere
        - name: var-naming # initialisms as Go writes them
          arguments: [[], [], [{skipPackageNameChecks: true}]] # package otel shares its name with what it wraps, on purpose
        - name: receiver-naming # one name for one thing
        - name: unreachable-code # what cannot run misleads
    staticcheck:
      checks: ["all", "-ST1000", "-QF1001", "-QF1008"] # package comments are revive's; the two quick fixes are taste
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck, noctx, unparam, containedctx, bodyclose, exhaustive, usestdlibvars, gocritic, staticcheck] # tests break rules to see what happens
      - path: (examples/(replica|quotas)|moved)/
        linters: [errcheck, noctx, revive] # programs on pages are as short as theirs will be
      - path: failover/failoverhttp/
        linters: [containedctx] # keeping an attempt's context alive as long as its body is what this package is for
      - linters: [staticcheck]
        text: "SA1019.*Cancel" # net/http's deprecated Request.Cancel is part of the contract a RoundTripper keeps
      - linters: [staticcheck]
        text: "SA1019.*library's own use" # these names are deprecated only to fold them away on pkg.go.dev

formatters:
  enable:
    - gofmt # one way to lay code out
    - goimports # and one order of imports
  settings:
    goimports:
      local-prefixes: [github.com/murmuration-go/murmuration]
