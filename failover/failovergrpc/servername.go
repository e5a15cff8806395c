package failovergrpc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Once a Conn has adopted a client's authority, each endpoint has two names: that authority and its
// own. Its certificate may cover only one of them, so a link whose name is rejected is replaced by
// one with the other name. This works in both directions, because a wrong certificate may be
// temporary.
//
// The name is chosen before an attempt begins. Reacting to the attempt's error would cost the call
// an attempt, and would not help callers that only wait for a connection.

const (
	// renameInterval is the shortest time between two changes of an endpoint's name, and between
	// two polls of a link.
	renameInterval = time.Second

	// maxHandshakeWait limits the wait for the result of a dial, during which the timeout of a
	// service config may not be known yet.
	maxHandshakeWait = 2 * time.Second
)

// nameMismatches are the ways in which a TLS handshake rejects a name. gRPC keeps only the text.
var nameMismatches = []string{
	"x509: certificate is valid for",
	"x509: certificate is not valid for any names",
	"doesn't contain any IP SANs",
	"tls: unrecognized name",
}

// withAcceptedName exchanges a reference to l for one to its replacement, if the endpoint rejects
// the name of l. Otherwise it returns l.
func (l *link) withAcceptedName(ctx context.Context) (*link, error) {
	if !l.hasTwoNames || l.GetState() == connectivity.Ready {
		return l, nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxHandshakeWait)
	defer cancel()
	l.Connect()
	l.WaitForStateChange(ctx, connectivity.Idle)
	l.WaitForStateChange(ctx, connectivity.Connecting)
	l.renameIfRejected(ctx)

	defer l.release()
	l.links.mu.Lock()
	defer l.links.mu.Unlock()
	return l.links.acquireLocked(l.key)
}

// pollName is renameIfRejected for the loops that wait for a connection.
func (l *link) pollName(ctx context.Context) {
	if !l.hasTwoNames || l.GetState() != connectivity.TransientFailure {
		return
	}
	now := clock.Now()
	if now < time.Duration(l.nextPoll.Load()) {
		return
	}
	l.nextPoll.Store(int64(now + renameInterval))
	ctx, cancel := context.WithTimeout(ctx, readyPollInterval)
	defer cancel()
	l.renameIfRejected(ctx)
}

// renameIfRejected replaces a link whose last dial has failed because of its name.
func (l *link) renameIfRejected(ctx context.Context) {
	if l.GetState() != connectivity.TransientFailure {
		return
	}
	now := clock.Now()
	if now < l.name.keepUntil {
		return // If both names are rejected, each call would otherwise cost a handshake.
	}
	err := dialError(ctx, l.ClientConn)
	if !isNameMismatch(err) {
		return
	}
	l.links.replace(l, false, serverName{own: !l.name.own, keepUntil: now + renameInterval}, nil)
	l.links.firstRename.Do(func() { l.links.onRename(l.key.name, err) })
}

// serverName says which name a link dials with. The link's replacements inherit it.
type serverName struct {
	own       bool          // It ignores links.authority.
	keepUntil time.Duration // The name does not change before this clock.Now.
}

func isNameMismatch(err error) bool {
	return err != nil && slices.ContainsFunc(nameMismatches, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// dialErrorMethod is the method under which stats handlers see the call of dialError.
const dialErrorMethod = "/murmuration.Conn/DialError"

// dialError returns why cc has no connection. gRPC reveals that only to calls, so it makes one that
// cannot be sent. The call bypasses the interceptors of cc by starting on a connection without any.
func dialError(ctx context.Context, cc *grpc.ClientConn) error {
	redirect := func(ctx context.Context, method string, _, _ any, _ *grpc.ClientConn, invoke grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		return invoke(ctx, method, nil, nil, cc, grpc.WaitForReady(false), grpc.PerRPCCredentials(unsendable{}))
	}
	bare, err := grpc.NewClient("passthrough:///nobody", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(redirect))
	if err != nil {
		return err
	}
	defer func() { _ = bare.Close() }()
	ctx = context.WithValue(ctx, attemptKey{}, nil) // The call is no part of an attempt.
	return bare.Invoke(ctx, dialErrorMethod, nil, nil)
}

// unsendable are credentials that stop a call before its headers are sent.
type unsendable struct{}

func (unsendable) RequireTransportSecurity() bool { return false }

func (unsendable) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return nil, errors.ErrUnsupported
}
