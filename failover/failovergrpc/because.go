package failovergrpc

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// because returns what the trailer of an attempt that failed says about whose call failed, if the endpoint is internal.
func (a *attempt) because(code codes.Code) string {
	if !a.internal || !isFailure(code) {
		return ""
	}
	return causechain.Read(a.trailer[retrygrpc.Because])
}

// withoutBecause returns a trailer for the caller, without the names of services that the endpoint calls. A proxy may pass it
// on to strangers.
func withoutBecause(trailer metadata.MD) metadata.MD {
	if trailer[retrygrpc.Because] == nil {
		return trailer
	}
	trailer = trailer.Copy()
	delete(trailer, retrygrpc.Because)
	return trailer
}
