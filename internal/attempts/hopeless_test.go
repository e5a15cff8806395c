package attempts

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"syscall"
	"testing"
	"time"
)

func TestKindsOfConnectionErrors(t *testing.T) {
	op := func(name string, err error) error { return &net.OpError{Op: name, Err: err} }
	refused, untrusted := op("dial", syscall.ECONNREFUSED), x509.UnknownAuthorityError{}
	for want, errs := range map[Kind][]error{
		Hopeless: {
			untrusted, x509.HostnameError{Certificate: new(x509.Certificate)}, x509.CertificateInvalidError{}, x509.SystemRootsError{},
			tls.RecordHeaderError{}, &url.Error{Err: &tls.CertificateVerificationError{Err: errors.New("pinned")}},
			fmt.Errorf("%w: %w", errors.New("no database"), untrusted),
			op("proxyconnect", untrusted),
			op("remote error", tls.AlertError(42)), op("remote error", tls.AlertError(116)),
			op("dial", &net.AddrError{Err: "invalid port"}), op("dial", net.UnknownNetworkError("tpc")), op("dial", &net.DNSError{Err: "unknown port"}),
			op("socks connect", errors.New("username/password authentication failed")),
		},
		Unreachable: {
			op("proxyconnect", refused), op("socks connect", errors.New("unknown error connection refused")),
			op("dial", &net.DNSError{Err: "no such host", IsNotFound: true}), errors.Join(untrusted, refused),
		},
		Unknown: {op("remote error", tls.AlertError(80)), errors.New("the server says: x509: expired"), After(untrusted, time.Second)},
		Excused: {Mark{NoFault: true}.On(untrusted)},
	} {
		for _, err := range errs {
			r := Classify(t.Context(), err, false, nil)
			if r.InferHopeless(nil); r.Kind != want || want == Hopeless && r.FromServer() {
				t.Errorf("%v has kind %d, want %d; FromServer is %v", err, r.Kind, want, r.FromServer())
			}
		}
	}
}

func TestProgramsCanRetryACertificateError(t *testing.T) {
	r := Classify(t.Context(), x509.UnknownAuthorityError{}, false, nil)
	if r.Kind == Hopeless {
		t.Error("it is hopeless under retry.Do")
	}
	if r.InferHopeless(func(error) bool { return true }); r.Kind == Hopeless {
		t.Error("it is hopeless although Retryable accepts it")
	}
}
