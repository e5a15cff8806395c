package failovergrpc_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// tlsStandby is a Conn whose primary is down, and a client of it with the authority primary.test.
type tlsStandby struct {
	group  *failover.Group
	conn   *failovergrpc.Conn
	client testpb.TestServiceClient
	log    bytes.Buffer

	name       atomic.Value // in the standby's certificate; it refuses connections while this is empty
	handshakes atomic.Int32
}

func newTLSStandby(t *testing.T, name string, c failover.Config, opts ...grpc.DialOption) *tlsStandby {
	s := new(tlsStandby)
	s.name.Store(name)
	roots, certificates := x509.NewCertPool(), map[any]*tls.Certificate{}
	for _, name := range []string{"primary.test", "standby.test", "other.test"} {
		certificate, _ := testserver.Certificate(t, name)
		leaf, err := x509.ParseCertificate(certificate.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		roots.AddCert(leaf)
		certificates[name] = &certificate
	}
	creds := credentials.NewTLS(&tls.Config{RootCAs: roots, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		s.handshakes.Add(1)
		return certificates[s.name.Load()], nil
	}})
	server := grpc.NewServer(grpc.Creds(creds), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		_ = stream.RecvMsg(new(testpb.Empty))
		return stream.SendMsg(new(testpb.Empty))
	}))
	healthpb.RegisterHealthServer(server, health.NewServer())
	l := bufconn.Listen(1 << 16)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		if address != "standby.test" || s.name.Load() == "" {
			return nil, syscall.ECONNREFUSED
		}
		return l.DialContext(ctx)
	})

	c.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
	s.group = memoryGroup(t, c, "primary.test", "standby.test")
	conn, err := failovergrpc.NewClient(s.group, append(opts, dialer, grpc.WithTransportCredentials(creds))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	s.conn = conn
	s.client = new(memoryNetwork).client(t, s.clientOptions()...)
	return s
}

func (s *tlsStandby) clientOptions() []grpc.DialOption {
	return append(s.conn.DialOptions(), grpc.WithAuthority("primary.test"))
}

func TestStandbyMayHaveEitherName(t *testing.T) {
	for name, warnings := range map[string]int{"primary.test": 0, "standby.test": 1} {
		forEachShape(t, func(t *testing.T, call shapedCall) {
			runs := map[string]int{}
			s := newTLSStandby(t, name, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, tagging("conn", runs)...)
			wantCode(t, call(bounded(t), s.client), codes.OK)
			if runs["conn"] != 2 {
				t.Errorf("the interceptor ran %d times for two attempts", runs["conn"])
			}
			wantCode(t, call(bounded(t), testpb.NewTestServiceClient(s.conn)), codes.OK)
			synctest.Wait()
			if strings.Count(s.log.String(), "with its own name") != warnings {
				t.Errorf("%s: want %d warnings:\n%s", name, warnings, &s.log)
			}
		})
	}
}

func TestConcurrentCallsFindTheStandbysName(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		s := newTLSStandby(t, "standby.test", failover.Config{})
		errs := make(chan error, 20)
		for range cap(errs) {
			go func() { errs <- call(t.Context(), s.client) }()
		}
		for range cap(errs) {
			wantCode(t, <-errs, codes.OK)
		}
	})
}

func TestWaitForReadyFindsTheStandbysName(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		s := newTLSStandby(t, "", failover.Config{})
		time.AfterFunc(2*time.Second, func() { s.name.Store("standby.test") })
		wantCode(t, call(bounded(t), s.client, grpc.WaitForReady(true)), codes.OK)
	})
}

func TestBlockingDialFindsTheStandbysName(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newTLSStandby(t, "standby.test", failover.Config{})
		_, err := new(memoryNetwork).dialBlocking(t, "primary.test", s.clientOptions()...)
		if err != nil {
			t.Error(err)
		}
	})
}

func TestHealthCheckFindsTheStandbysName(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		s := newTLSStandby(t, "", failover.Config{HealthCheck: failovergrpc.HealthCheck("")})
		wantCode(t, call(retry.WithFailFast(t.Context()), s.client), codes.Unavailable)
		s.name.Store("standby.test")
		time.Sleep(5 * time.Second)
		if failing := s.group.Explain().FailingChecks; len(failing) != 1 {
			t.Errorf("want only the primary to fail its check: %v", failing)
		}
	})
}

func TestAuthorityReturnsAfterAWrongCertificate(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		s := newTLSStandby(t, "other.test", failover.Config{Retry: retry.Policy{MaxAttempts: 1}})
		for range 4 {
			wantCode(t, call(bounded(t), s.client), codes.Unavailable)
		}
		if n := s.handshakes.Load(); n != 2 {
			t.Errorf("%d handshakes for two names", n)
		}
		s.name.Store("primary.test")
		time.Sleep(time.Minute)
		wantCode(t, call(bounded(t), s.client), codes.OK)
	})
}

func TestAuthorityOfTheConnIsTheOnlyName(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		s := newTLSStandby(t, "standby.test", failover.Config{}, grpc.WithAuthority("primary.test"))
		wantCode(t, call(bounded(t), s.client), codes.Unavailable)
	})
}
