package failovergrpc

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// causeChain returns the cause chain in the trailer of a failed attempt, if the endpoint is
// internal.
func (a *attempt) causeChain(code codes.Code) string {
	if !a.internal || !isFailure(code) {
		return ""
	}
	return causechain.Read(a.trailer[retrygrpc.Because])
}

// withoutCauseChain returns a trailer for the caller, without the names of the endpoint's
// downstream dependencies. A proxy may forward the trailer to untrusted clients.
func withoutCauseChain(trailer metadata.MD) metadata.MD {
	if trailer[retrygrpc.Because] == nil {
		return trailer
	}
	trailer = trailer.Copy()
	delete(trailer, retrygrpc.Because)
	return trailer
}
