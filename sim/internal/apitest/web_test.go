package apitest_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

// serveStates serves a [fakeStates] over HTTP on loopback, and returns its address. Names are in the query, so they may have
// any bytes.
func serveStates(t *testing.T) string {
	states, routes := newFakeStates(0), http.NewServeMux()

	routes.HandleFunc("POST /get", func(w http.ResponseWriter, r *http.Request) {
		value, etag, _ := states.Get(context.Background(), r.URL.Query().Get("name"))
		if etag == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		w.Header().Set("ETag", etag)
		w.Write(value)
	})

	routes.HandleFunc("POST /save", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
		} else if states.Save(context.Background(), r.URL.Query().Get("name"), value, r.URL.Query().Get("etag")) != nil {
			w.WriteHeader(http.StatusPreconditionFailed)
		}
	})

	routes.HandleFunc("POST /many", func(w http.ResponseWriter, r *http.Request) {
		values, _ := states.GetMany(context.Background(), r.URL.Query()["name"])
		writeStates(w, values)
	})

	routes.HandleFunc("POST /list", func(w http.ResponseWriter, r *http.Request) {
		values, _ := states.List(context.Background(), r.URL.Query().Get("name"))
		writeStates(w, values)
	})

	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// listedState is a line of a reply with several values.
type listedState struct{ Name, Value []byte }

func writeStates(w io.Writer, values map[string][]byte) {
	for name, value := range values {
		json.NewEncoder(w).Encode(listedState{[]byte(name), value})
	}
}

// webClient is the habits of a client of serveStates. The zero value is a plain, correct client.
type webClient struct {
	retries   int           // How often it resends a request whose connection has failed.
	sulks     time.Duration // For how long it refuses all requests after that.
	pauses    time.Duration // How long it waits after that before the next request.
	greetings int           // How many requests it makes on a new connection before it uses that.
	gateway   bool          // It is behind a gateway, which answers 502 for a lost connection.

	// These are mistakes.
	ignoresBodyError, ignoresStreamError, ignoresStatus bool
}

// webStates is a [stateAPI] over HTTP.
type webStates struct {
	webClient
	url          string
	client       *http.Client
	refusesUntil atomic.Int64
	pausesUntil  atomic.Int64
}

func (c webClient) dial(t *testing.T, address string) *webStates {
	transport := &http.Transport{MaxIdleConnsPerHost: 16, DialContext: c.connect}
	t.Cleanup(transport.CloseIdleConnections)

	w := &webStates{webClient: c, url: "http://" + address, client: &http.Client{Transport: transport}}
	if c.gateway {
		gateway := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
		gateway.Transport, gateway.ErrorLog = transport, log.New(io.Discard, "", 0)

		front := httptest.NewServer(gateway)
		t.Cleanup(front.Close)
		w.url = front.URL
	}
	return w
}

var errFirstGreeting, errLaterGreeting = errors.New("the greeting failed"), errors.New("the login failed")

func (c webClient) connect(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	failure := errFirstGreeting
	for range c.greetings {
		fmt.Fprint(conn, "POST /get HTTP/1.1\r\nHost: states\r\n\r\n") // If this fails, so does the read.
		if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
			conn.Close()
			return nil, failure
		}
		failure = errLaterGreeting
	}
	return conn, nil
}

var errSulking = errors.New("the pool refuses requests for now")

// post returns a reply whose status is 200, 404 or 412.
func (w *webStates) post(ctx context.Context, path string, query url.Values, body []byte) (reply *http.Response, err error) {
	if time.Now().UnixNano() < w.refusesUntil.Load() {
		return nil, errSulking
	}

	if err := schedule.Sleep(ctx, time.Until(time.Unix(0, w.pausesUntil.Load()))); err != nil {
		return nil, err
	}

	for range 1 + w.retries {
		if reply, err = w.postOnce(ctx, w.url+path+"?"+query.Encode(), body); err == nil || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		w.refusesUntil.Store(time.Now().Add(w.sulks).UnixNano())
		w.pausesUntil.Store(time.Now().Add(w.pauses).UnixNano())
		return nil, err
	}

	if reply.StatusCode >= http.StatusInternalServerError && !w.ignoresStatus {
		reply.Body.Close()
		return nil, fmt.Errorf("status %d", reply.StatusCode)
	}
	return reply, nil
}

func (w *webStates) postOnce(ctx context.Context, url string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return w.client.Do(request)
}

func (w *webStates) Get(ctx context.Context, name string) (value []byte, etag string, err error) {
	reply, err := w.post(ctx, "/get", url.Values{"name": {name}}, nil)
	if err != nil {
		return nil, "", err
	}
	defer reply.Body.Close()

	value, err = io.ReadAll(reply.Body)
	if w.ignoresBodyError {
		err = nil
	}
	return value, reply.Header.Get("ETag"), err
}

func (w *webStates) Save(ctx context.Context, name string, value []byte, etag string) error {
	reply, err := w.post(ctx, "/save", url.Values{"name": {name}, "etag": {etag}}, value)
	if err != nil {
		return err
	}
	reply.Body.Close()

	if reply.StatusCode == http.StatusPreconditionFailed {
		return backends.ErrConflict
	}
	return nil
}

func (w *webStates) GetMany(ctx context.Context, names []string) (map[string][]byte, error) {
	return w.readStates(ctx, "/many", names)
}

func (w *webStates) List(ctx context.Context, prefix string) (map[string][]byte, error) {
	return w.readStates(ctx, "/list", []string{prefix})
}

func (w *webStates) readStates(ctx context.Context, path string, names []string) (map[string][]byte, error) {
	reply, err := w.post(ctx, path, url.Values{"name": names}, nil)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()

	values, lines := map[string][]byte{}, json.NewDecoder(reply.Body)
	for {
		var line listedState
		err := lines.Decode(&line)
		if errors.Is(err, io.EOF) || err != nil && w.ignoresStreamError {
			return values, nil
		}
		if err != nil {
			return nil, err
		}
		values[string(line.Name)] = line.Value
	}
}

// carrying returns a handle of b that makes a round trip before each of its requests, so that a lost connection fails that.
func (w *webStates) carrying(b *bucket) *bucket {
	return b.handle(func(ctx context.Context, apply func()) error {
		if _, _, err := w.Get(ctx, "ping"); err != nil {
			return err
		}
		return b.request(ctx, apply)
	})
}
