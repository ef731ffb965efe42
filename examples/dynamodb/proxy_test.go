package main

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// behindProxy returns a second client of ledger, whose requests go to handle on a loopback server.
func behindProxy(t *testing.T, ledger *table, handle func(x *exchange)) *table {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{t: t, w: w, r: r}
		_, x.operation, _ = strings.Cut(r.Header.Get("X-Amz-Target"), ".")

		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // The client has given up.
		}
		x.body = body
		x.must(json.Unmarshal(body, &x.input))
		handle(x)
	}))
	t.Cleanup(server.Close)
	return openAt(server.URL, ledger.name)
}

// exchange is one attempt of the SDK, and the ways to answer it.
type exchange struct {
	operation string
	input     input

	t    *testing.T
	w    http.ResponseWriter
	r    *http.Request
	body []byte
}

// input has the fields of requests that the tests look at.
type input struct {
	Item           map[string]struct{ S string }
	ConsistentRead bool
	RequestItems   map[string]batch
}

type batch struct {
	Keys           []json.RawMessage
	ConsistentRead bool
}

// object is a JSON object whose fields a test replaces.
type object = map[string]any

func (x *exchange) isSwap() bool   { return x.input.Item["sk"].S == "record" }
func (x *exchange) isInsert() bool { return strings.HasPrefix(x.input.Item["sk"].S, idPrefix) }
func (x *exchange) rowID() string  { return strings.TrimPrefix(x.input.Item["sk"].S, idPrefix) }

// pass lets moto answer.
func (x *exchange) pass() { x.reply(x.forward(nil)) }

// drop closes the connection without a reply. It does not return.
func (x *exchange) drop() { panic(http.ErrAbortHandler) }

// hang returns when the client has given up.
func (x *exchange) hang() { <-x.r.Context().Done() }

// fail answers with one of DynamoDB's errors.
func (x *exchange) fail(status int, code string) {
	x.reply(status, object{"__type": "com.amazonaws.dynamodb.v20120810#" + code, "message": "injected"})
}

// forward sends the request to moto, with these fields replaced, and returns the reply.
func (x *exchange) forward(replaced object) (status int, output object) {
	var fields object
	x.must(json.Unmarshal(x.body, &fields))
	maps.Copy(fields, replaced)
	body, err := json.Marshal(fields)
	x.must(err)

	request, err := http.NewRequest(http.MethodPost, motoURL, bytes.NewReader(body))
	x.must(err)
	request.Header = x.r.Header.Clone()
	response, err := http.DefaultClient.Do(request)
	x.must(err)
	defer response.Body.Close()

	x.must(json.NewDecoder(response.Body).Decode(&output))
	return response.StatusCode, output
}

func (x *exchange) reply(status int, output object) {
	x.w.Header().Set("Content-Type", "application/x-amz-json-1.0")
	x.w.WriteHeader(status)
	_ = json.NewEncoder(x.w).Encode(output) // The client may have given up.
}

func (x *exchange) must(err error) {
	if err != nil {
		x.t.Errorf("proxy: %s: %v", x.operation, err)
		x.drop()
	}
}
