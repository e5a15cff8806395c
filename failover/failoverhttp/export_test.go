package failoverhttp

// Exported for the tests of package failoverhttp_test.
const DefaultDrainTimeout = defaultDrainTimeout

// StatusInBody returns the grpc-status in the body of a gRPC-Web response that comes in these
// parts.
func StatusInBody(parts ...[]byte) string {
	var f frameParser
	for _, p := range parts {
		f.feed(p)
	}
	return f.status()
}

// WaitMemory returns how many bytes of the budgets for bodies are in use.
func WaitMemory() (requests, responses int64) {
	return requestMemory.used.Load(), responseMemory.used.Load()
}
