package recipes

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// pipeListener accepts connections in memory, so that a server can run in virtual time.
type pipeListener struct {
	conns chan net.Conn
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	conn, ok := <-l.conns
	if !ok {
		return nil, net.ErrClosed
	}

	return conn, nil
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.conns) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

// site is an HTTP server with its listener.
type site struct {
	*http.Server
	mux      *http.ServeMux
	listener *pipeListener
}

func serve(t *testing.T) site {
	mux := http.NewServeMux()
	s := site{&http.Server{Handler: mux, ReadTimeout: 10 * time.Second}, mux, &pipeListener{conns: make(chan net.Conn)}}

	go func() { assert.ErrorIs(t, s.Serve(s.listener), http.ErrServerClosed) }()
	t.Cleanup(func() { assert.NoError(t, s.Close()) })

	return s
}

// shutDown gives the server the 20 seconds of the wallet example.
func (s site) shutDown() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()

	return s.Shutdown(ctx)
}

// request sends a GET request, and leaves the response unread.
func (s site) request(t *testing.T, path string) net.Conn {
	t.Helper()

	client, server := net.Pipe()
	s.listener.conns <- server
	assert.Must(t, assert.Err(io.WriteString(client, "GET "+path+" HTTP/1.1\r\nHost: site\r\n\r\n")))

	return client
}

// browse returns the data of the events at path. The channel is closed when the response ends.
func (s site) browse(t *testing.T, path string) <-chan string {
	t.Helper()

	response, err := http.ReadResponse(bufio.NewReader(s.request(t, path)), nil)
	assert.Must(t, err)
	assert.Equal(t, response.Header.Get("Content-Type"), "text/event-stream")

	events := make(chan string, 100)
	go func() {
		defer close(events)
		defer response.Body.Close()

		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if lines.Text() != "" {
				events <- lines.Text()
			}
		}
	}()

	return events
}

// latest returns the last event of the next minute, "" if there is none, or "end" if the response ends.
func latest(events <-chan string) (last string) {
	minute := time.After(time.Minute)

	for {
		select {
		case event, ok := <-events:
			if !ok {
				return "end"
			}
			last = event
		case <-minute:
			return last
		}
	}
}

func TestPushingStatesOfOtherProcesses(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx, s := t.Context(), serve(t)

		for _, name := range []string{"likes", "visits"} {
			writer := open(t, db, counter[int](name))
			assert.Must(t, assert.Err(writer.Submit(ctx, "k", "1", 0)))

			s.mux.Handle("GET /"+name+"/{key}", pushState(s.Server, open(t, db, rebuilt(counter[int](name)))))
			events := s.browse(t, "/"+name+"/k")
			assert.Equal(t, latest(events), "data: 1")

			assert.Must(t, assert.Err(writer.Submit(ctx, "k", "1", 0)))
			assert.Equal(t, latest(events), "")

			assert.Must(t, assert.Err(writer.Submit(ctx, "k", "2", 0)))
			assert.Must(t, assert.Err(writer.Submit(ctx, "k", "3", 0)))
			assert.Equal(t, latest(events), "data: 3")

			assert.Must(t, writer.Delete(ctx, "k"))
			assert.Equal(t, latest(events), "data: 0")
		}

		assert.Must(t, s.shutDown())
	})
}

// Offsets start again after a removal, so the browser must reconnect.
func TestAStreamEndsWhenItsKeyIsRemoved(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		definition := counter[int]("likes")
		definition.Retention = goferry.Retention{Entries: time.Minute, IDs: 2 * time.Minute}
		definition.Finished = func(int) bool { return true }

		s, likes := serve(t), open(t, db, definition)
		s.mux.Handle("GET /{key}", pushState(s.Server, likes))
		assert.Must(t, assert.Err(likes.Submit(t.Context(), "k", "1", 0)))

		events := s.browse(t, "/k")
		time.Sleep(30 * time.Minute)
		assert.Equal(t, latest(events), "end")
		assert.Equal(t, latest(s.browse(t, "/k")), "data: 0")
	})
}

func TestShutdownEndsTheStreams(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		s, likes := serve(t), open(t, db, counter[int]("likes"))
		s.mux.Handle("GET /{key}", pushState(s.Server, likes))

		events := s.browse(t, "/k")
		s.request(t, "/k") // This browser has stopped reading.
		synctest.Wait()

		assert.Must(t, s.shutDown())
		assert.Equal(t, latest(events), "end")
	})
}

// This is the reason for RegisterOnShutdown: the handler here does not hear of its server's shutdown.
func TestShutdownAloneWaitsForAStream(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		s, likes := serve(t), open(t, db, counter[int]("likes"))
		s.mux.Handle("GET /{key}", pushState(&http.Server{}, likes))
		s.browse(t, "/k")

		assert.ErrorIs(t, s.shutDown(), context.DeadlineExceeded)
	})
}
