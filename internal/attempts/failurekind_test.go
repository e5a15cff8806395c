package attempts

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"syscall"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type codedError struct {
	error
	code codes.Code
}

func (e codedError) GRPCCode() uint32 { return uint32(e.code) }

func TestFailureKindQuotesNothingOfTheCall(t *testing.T) {
	const private = "ann.example"
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: private, Err: err} }
	verify := func(err error) error { return &tls.CertificateVerificationError{Err: err} }
	wrongName := x509.HostnameError{Host: private, Certificate: &x509.Certificate{DNSNames: []string{"other." + private}}}
	handshake := errors.New(`connection error: desc = "transport: authentication handshake failed: ` + verify(wrongName).Error())
	for want, err := range map[string]error{
		"HTTP status 503":                          Mark{HTTPStatus: 503}.On(errors.New(private)),
		"HTTP status 500; its call to bank failed": Mark{HTTPStatus: 500, Cause: "bank"}.On(errors.New(private)),
		"gRPC status Unavailable":                  codedError{errors.New(private + ": connection refused"), codes.Unavailable},
		"gRPC status 99":                           codedError{errors.New(private), 99},
		"gRPC status Internal":                     status.Error(codes.Internal, private),
		"gRPC status Unavailable: x509: certificate is not valid for the server's name": Mark{Unreached: true}.On(codedError{handshake, codes.Unavailable}),

		"x509: certificate is not valid for the server's name": verify(wrongName),
		"x509: certificate signed by unknown authority":        &url.Error{URL: private, Err: verify(x509.UnknownAuthorityError{})},
		"x509: certificate has expired or is not yet valid":    verify(x509.CertificateInvalidError{Reason: x509.Expired, Detail: private}),
		"tls: failed to verify certificate":                    verify(errors.New(private)),
		"remote error: tls: certificate required":              &net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")},

		"DNS lookup failed: no such host":                 dial(&net.DNSError{Name: private, Err: "no such host"}),
		"DNS lookup failed":                               &net.DNSError{Name: private, Err: private},
		"cannot connect: " + syscall.ECONNREFUSED.Error(): dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)),
		"cannot connect: invalid port":                    dial(&net.AddrError{Addr: private, Err: "invalid port"}),
		"cannot connect":                                  dial(errors.New(private)),
		"the connection was closed: unexpected EOF":       io.EOF,

		"timeout":                              context.DeadlineExceeded,
		ErrTimeout.Error():                     ErrTimeout,
		"an error of type *errors.errorString": errors.Join(errors.New(private), errors.New(private)),
	} {
		r := Classify(t.Context(), fmt.Errorf("order of %s: %w", private, err), false, nil)
		if got := r.FailureKind(); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

// Most of these errors have the type *errors.errorString, whose name explains nothing.
func TestFailureKindOfCommonErrors(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want string
	}{
		{context.Canceled, callerLeft},
		{&url.Error{URL: "ann.example", Err: context.Canceled}, callerLeft},
		{errors.New("query for Ann: context canceled"), callerLeft},
		{status.FromContextError(context.Canceled).Err(), callerLeft},
		{status.Error(codes.Canceled, "Ann has cancelled"), "gRPC status Canceled"},
		{status.Error(codes.Internal, "context canceled"), "gRPC status Internal"},
		{codedError{errors.New("context canceled"), codes.Canceled}, "gRPC status Canceled"}, // the server's own
		{fmt.Errorf("%w (context canceled)", ErrStalled), "timeout"},
		{errors.New("query for Ann: context deadline exceeded"), "timeout"},
		{driver.ErrBadConn, "driver: bad connection"},
		{sql.ErrConnDone, "sql: connection is already closed"},
		{sql.ErrNoRows, "sql: no rows in result set"},
		{sql.ErrTxDone, "sql: transaction has already been committed or rolled back"},
		{io.ErrClosedPipe, "read/write on closed pipe"},
	} {
		r := Classify(t.Context(), tc.err, false, nil)
		if got := r.FailureKind(); got != tc.want {
			t.Errorf("%v: got %q, want %q", tc.err, got, tc.want)
		}
	}
}

func TestNamesOfGRPCCodes(t *testing.T) {
	for code, name := range grpcCodes {
		if want := codes.Code(code).String(); name != want {
			t.Errorf("code %d is %q, want %q", code, name, want)
		}
	}
}
