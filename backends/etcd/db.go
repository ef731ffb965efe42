package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/goferry/goferry/backends"
)

// Config says how a DB uses its cluster. In every field, the zero value stands for the default.
type Config struct {
	// Prefix is the beginning of all keys of the DB in etcd. Default "goferry/". No other program
	// should write keys with this prefix, and the prefix of another DB should not begin with it.
	Prefix string
	// Timeout bounds every request to the cluster, in addition to the deadline of the caller. A
	// listing makes one request per page. Default 3 s, in which a cluster can usually elect a new
	// leader.
	Timeout time.Duration
	// MaxTxnOps must be the --max-txn-ops of the servers, or less, and at least 8. Default 128, as
	// that of the servers.
	MaxTxnOps int
	// MaxRequestBytes must be the --max-request-bytes of the servers, or less. Default 1.5 MiB, as
	// that of the servers.
	MaxRequestBytes int
	// LegacyKind is the kind that gets the records written before kinds existed.
	// The first [Open] that finds such records stores the name;
	// a later one that names another kind fails. Default: the stored name, or [DefaultKind].
	LegacyKind string
	// Existing keeps [Open] from storing the format version and LegacyKind. It is for tools that
	// inspect the data of an application.
	Existing bool

	_ struct{}
}

var optionalKind = regexp.MustCompile(`^[A-Za-z0-9._-]{0,64}$`)

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.Timeout < 0:
		return c, fmt.Errorf("Config.Timeout is negative: %v", c.Timeout)
	case c.MaxTxnOps != 0 && c.MaxTxnOps < 8:
		return c, fmt.Errorf("Config.MaxTxnOps is less than 8: %d", c.MaxTxnOps)
	case c.MaxRequestBytes < 0:
		return c, fmt.Errorf("Config.MaxRequestBytes is negative: %d", c.MaxRequestBytes)
	case !optionalKind.MatchString(c.LegacyKind):
		return c, fmt.Errorf("Config.LegacyKind is not 1 to 64 letters, digits, dashes, dots or underscores: %q", c.LegacyKind)
	}
	c.Prefix = cmp.Or(c.Prefix, "goferry/")
	c.Timeout = cmp.Or(c.Timeout, 3*time.Second)
	c.MaxTxnOps = cmp.Or(c.MaxTxnOps, 128)
	c.MaxRequestBytes = cmp.Or(c.MaxRequestBytes, 3<<19)
	return c, nil
}

const (
	// keepAlive is the shortest time that grpc-go accepts: it raises shorter ones. Besides, etcd's
	// servers close the connection if a client sends pings more often than every 5 s.
	keepAlive        = 10 * time.Second
	keepAliveTimeout = time.Second
	// grpcOverhead is the number of bytes that etcd's servers allow for a message in addition to
	// the request.
	grpcOverhead = 512 << 10
)

// reconnect replaces gRPC's default, which waits for up to two minutes between two attempts to
// reach a server.
var reconnect = grpc.ConnectParams{
	Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
	// An attempt is not given up before this time.
	MinConnectTimeout: 2 * time.Second,
}

// clientDefaults returns client with defaults for what the user has left open. It returns ErrUnsafe
// for settings with which this package could not keep its promises.
func clientDefaults(client clientv3.Config, config Config) (clientv3.Config, error) {
	switch {
	case client.MaxUnaryRetries > 1:
		return client, fmt.Errorf("%w: MaxUnaryRetries is %d: the client would send writes again", ErrUnsafe, client.MaxUnaryRetries)
	case client.DialKeepAliveTime < 0 || client.DialKeepAliveTime > keepAlive:
		return client, fmt.Errorf("%w: DialKeepAliveTime is %v: at most %v finds a dead connection in time", ErrUnsafe, client.DialKeepAliveTime, keepAlive)
	case client.DialKeepAliveTimeout < 0:
		return client, fmt.Errorf("%w: DialKeepAliveTimeout is negative: %v", ErrUnsafe, client.DialKeepAliveTimeout)
	}
	// The client counts the first attempt too, so this means no retries. resend makes the safe ones.
	client.MaxUnaryRetries = 1
	client.DialKeepAliveTime = cmp.Or(client.DialKeepAliveTime, keepAlive)
	client.DialKeepAliveTimeout = cmp.Or(client.DialKeepAliveTimeout, keepAliveTimeout)
	client.DialTimeout = cmp.Or(client.DialTimeout, config.Timeout)
	client.MaxCallSendMsgSize = cmp.Or(client.MaxCallSendMsgSize, config.MaxRequestBytes+grpcOverhead)
	client.DialOptions = append([]grpc.DialOption{grpc.WithConnectParams(reconnect)}, client.DialOptions...)
	if client.Logger == nil && client.LogConfig == nil {
		client.Logger = zap.NewNop()
	}
	return client, nil
}

// DB is a client of a cluster. The zero value is not usable: make one with [Open]. A DB and its
// stores may be used by any number of goroutines at once, and any number of processes may have a DB
// with the same prefix.
type DB struct {
	client *clientv3.Client
	config Config
	logins logins
	format format // Set by Open.
	closed atomic.Bool
}

// Open makes a DB with a new client for the cluster whose endpoints are in client. It asks the
// servers for their versions.
//
// At least one server must reply. Open fails with [ErrUnsafe] if a server that replies is older
// than etcd 3.5.5, or if a setting of client could make writes happen twice or get lost. The
// package documentation says what it sets if client leaves it open. Open blocks until all servers
// have replied, but not much longer than the first of them takes, and for config.Timeout at most.
// If client has a user name it logs in first, for up to client.DialTimeout. Call [DB.Close] in the
// end.
//
// Open then reads the format version of the prefix, or stores it if there is none, for which the
// cluster needs a leader. It fails with [ErrNewerSchema] if a later release has written the keys.
func Open(ctx context.Context, client clientv3.Config, config Config) (*DB, error) {
	d, err := open(ctx, client, config)
	if err != nil {
		return nil, fmt.Errorf("etcd: open: %w", err)
	}
	return d, nil
}

func open(ctx context.Context, client clientv3.Config, config Config) (*DB, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	client, err = clientDefaults(client, config)
	if err != nil {
		return nil, err
	}

	d := &DB{config: config, logins: logins{timeout: max(client.DialTimeout, config.Timeout)}}

	// The user's interceptors come after these, so they see each request that is really sent.
	client.DialOptions = append([]grpc.DialOption{grpc.WithChainUnaryInterceptor(d.logins.share, resend)}, client.DialOptions...)

	d.client, err = clientv3.New(client)
	if err != nil {
		d.logins.wait()
		return nil, fmt.Errorf("%v: %w", client.Endpoints, markDeadline(err))
	}
	if err := d.verify(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	if err := d.loadFormat(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// markDeadline makes gRPC's error for an expired deadline match [context.DeadlineExceeded]. The client does
// that only if the caller's context has ended. A shared login and a server have their own timers for the
// same deadline, and those may fire a moment earlier.
func markDeadline(err error) error {
	if status.Code(err) != codes.DeadlineExceeded {
		return err
	}
	return fmt.Errorf("%w: %w", context.DeadlineExceeded, err)
}

// grace is how long verify waits for the other servers after one has replied.
const grace = 200 * time.Millisecond

// verify asks every server for its version, and returns an error if one is too old. It is enough if
// one of them replies, because a cluster also works without some of its nodes.
func (d *DB) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()
	endpoints := d.client.Endpoints()
	unsafe, silent := make([]error, len(endpoints)), make([]error, len(endpoints))
	var all sync.WaitGroup
	hurry := sync.OnceFunc(func() { time.AfterFunc(grace, cancel) })
	for i, endpoint := range endpoints {
		all.Go(func() {
			switch status, err := d.client.Status(ctx, endpoint); {
			case errors.Is(err, rpctypes.ErrPermissionDenied):
				hurry() // etcd 3.6 tells only root. The releases of 3.5 that are too old tell every user.
			case err != nil:
				silent[i] = fmt.Errorf("%s: %w", endpoint, markDeadline(err))
			case versionNumber(status.Version) < minVersion:
				unsafe[i] = fmt.Errorf("%w: %s has version %q, before 3.5.5", ErrUnsafe, endpoint, status.Version)
			default:
				hurry()
			}
		})
	}
	all.Wait()
	if err := errors.Join(unsafe...); err != nil {
		return err
	}
	for _, err := range silent {
		if err == nil {
			return nil
		}
	}
	return errors.Join(silent...)
}

// minVersion is etcd 3.5.5. In earlier versions of 3.5 a crash could make nodes lose writes, or
// differ from each other.
const minVersion = 3_005_005

// versionNumber returns 3005005 for "3.5.5", and 0 for a text that is not a version.
func versionNumber(version string) int {
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return 0
	}
	return major*1_000_000 + minor*1000 + patch
}

// Close closes the client. It does not wait for calls that are running: they fail, and the outcome
// of writes is unknown. Close may be called more than once.
func (d *DB) Close() error {
	if d.closed.Swap(true) {
		return nil
	}
	defer d.logins.wait()

	// The client returns the error of its own context, which Close has ended.
	if err := d.client.Close(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("etcd: close: %w", err)
	}
	return nil
}

// tries is how often a transaction is sent at most. Once more is not always enough, because the
// rights of users may change again before it arrives.
const tries = 3

// txn runs a transaction that does ops if all comparisons in held are true, and fails with a
// conflict otherwise. All requests to the cluster go through it, except those of verify.
//
// If a token has expired, the client gets a new one, and returns an error. Then txn sends the
// transaction again. That is safe, because the server has refused the first one.
func (d *DB) txn(ctx context.Context, held []clientv3.Cmp, ops ...clientv3.Op) (answer *clientv3.TxnResponse, err error) {
	if d.closed.Load() {
		return nil, refused(ErrClosed)
	}
	if n := size(held, ops...); n > d.config.MaxRequestBytes {
		// Servers also count other parts of the request, so they may refuse a little less than
		// this, with the same error.
		return nil, refused(fmt.Errorf("%w: %d bytes of %d", backends.ErrTooLarge, n, d.config.MaxRequestBytes))
	}
	// With this option a server that has no leader returns an error at once, and resend tries
	// another server. Without it the call would wait there.
	limited, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), d.config.Timeout)
	defer cancel()
	for range tries {
		answer, err = d.client.Txn(d.logins.noteToken(limited)).If(held...).Then(ops...).Commit()
		if !isOneOf(err, oldTokens) {
			break
		}
	}

	// gRPC may report the deadline a moment before the context ends.
	timedOut := limited.Err() != nil || status.Code(err) == codes.DeadlineExceeded
	switch {
	case err != nil && timedOut && !isOneOf(err, refusals):
		// Not the error of limited, because callers would take it for that of their own context.
		return nil, unknown(fmt.Errorf("%w (%v)", ErrTimeout, d.config.Timeout))
	case err != nil:
		return nil, classified(err)
	case !answer.Succeeded:
		return nil, &backends.Error{Class: backends.ErrConflict}
	}
	return answer, nil
}

// size returns the number of bytes that keys and values take in a transaction.
func size(held []clientv3.Cmp, ops ...clientv3.Op) (n int) {
	for _, c := range held {
		n += len(c.KeyBytes())
	}
	for _, op := range ops {
		held, then, _ := op.Txn()
		n += len(op.KeyBytes()) + len(op.ValueBytes()) + size(held, then...)
	}
	return n
}
