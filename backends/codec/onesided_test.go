package codec_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// These types are not read back.
type (
	// Limits is healthy by itself. It fills in a default.
	Limits struct{ Daily int }

	// prepaid inherits the method of Limits, which does not read the other fields.
	prepaid struct {
		Limits
		Balance int
		Owner   string
	}

	// inEuros has a method of its own, but its plain type still inherits that of Limits.
	inEuros struct {
		Limits
		Balance  int
		Currency string
	}

	// forgetful has got a field after its method was written.
	forgetful struct{ Name, Note string }

	// dueDay reads only the dates of requests, but is written as a time.Time.
	dueDay struct{ time.Time }

	// cents reads 12.50 as 1250.
	cents int64

	// purchase and priceList read their prices as cents does.
	purchase struct {
		ID    string
		Price int64
		Parts []struct{ Price int64 }
	}
	priceList map[string]int64

	// grade is written as a number, and takes all but its names for 0.
	grade uint8

	// rank is written as a number, and read only from a text.
	rank int

	// webhook reads another layout than it is written in.
	webhook struct{ Name string }

	// salted grows with each read.
	salted string

	// phase rejects unknown values, and so does mailbox.
	phase   string
	mailbox string
)

func (l *Limits) UnmarshalJSON(text []byte) error {
	type plain Limits
	l.Daily = 100
	return json.Unmarshal(text, (*plain)(l))
}

func (e *inEuros) UnmarshalJSON(text []byte) error {
	type plain inEuros
	e.Currency = "EUR"
	return json.Unmarshal(text, (*plain)(e))
}

func (f *forgetful) UnmarshalJSON(text []byte) error {
	var known struct{ Name string }
	err := json.Unmarshal(text, &known)
	f.Name = known.Name
	return err
}

func (d *dueDay) UnmarshalJSON(text []byte) (err error) {
	d.Time, err = time.Parse(`"`+time.DateOnly+`"`, string(text))
	return err
}

func (c *cents) UnmarshalJSON(text []byte) error {
	var units float64
	err := json.Unmarshal(text, &units)
	*c = cents(units * 100)
	return err
}

func (p *purchase) UnmarshalJSON(text []byte) error {
	type plain purchase
	err := json.Unmarshal(text, (*plain)(p))
	p.Price *= 100
	for i := range p.Parts {
		p.Parts[i].Price *= 100
	}
	return err
}

func (l *priceList) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*map[string]int64)(l))
	for name := range *l {
		(*l)[name] *= 100
	}
	return err
}

func (g *grade) UnmarshalJSON(text []byte) error {
	*g = map[string]grade{`"good"`: 1, `"best"`: 2}[string(text)]
	return nil
}

func (r *rank) UnmarshalText(text []byte) error {
	*r = rank(len(text))
	return nil
}

func (w *webhook) UnmarshalJSON(text []byte) error {
	var request struct{ User struct{ Name string } }
	err := json.Unmarshal(text, &request)
	w.Name = request.User.Name
	return err
}

func (s *salted) UnmarshalText(text []byte) error {
	*s = salted(text) + "!"
	return nil
}

func (p *phase) UnmarshalText(text []byte) error {
	if *p = phase(text); *p != "open" && *p != "closed" {
		return fmt.Errorf("%q is no phase", text)
	}
	return nil
}

func (m *mailbox) UnmarshalText(text []byte) error {
	if *m = mailbox(text); !strings.Contains(string(text), "@") {
		return errors.New("no address")
	}
	return nil
}

// These types are healthy.
type (
	Email string

	// shuffled is written in the order of its map, and enciphered with a new nonce each time.
	shuffled   map[string]bool
	enciphered string

	// member fills in a default, and clamps a number.
	member struct {
		Plan   string
		Credit int
		Tags   shuffled
		Secret enciphered
	}

	// profile trims and clamps all that it has.
	profile struct {
		Name string
		Age  int
	}

	// postpaid has a method of its own beside that of Limits.
	postpaid struct {
		Limits
		Balance int
		Notes   []string `json:",omitempty"`
	}

	// invoice reads its parts without their methods.
	invoice struct {
		Total cents
		Due   dueDay
	}

	// tallied counts how often it is decoded.
	tallied struct{ Lines []int }
)

var timesDecoded atomic.Int64

func (e *Email) UnmarshalText(text []byte) error {
	*e = Email(strings.ToLower(strings.TrimSpace(string(text))))
	return nil
}

func (s shuffled) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Collect(maps.Keys(s))) }

func (s *shuffled) UnmarshalJSON(text []byte) error {
	var names []string
	err := json.Unmarshal(text, &names)
	*s = shuffled{}
	for _, name := range names {
		(*s)[name] = true
	}
	return err
}

func (e enciphered) MarshalText() ([]byte, error) { return []byte(rand.Text() + ":" + string(e)), nil }

func (e *enciphered) UnmarshalText(text []byte) error {
	_, plain, _ := strings.Cut(string(text), ":")
	*e = enciphered(plain)
	return nil
}

func (m *member) UnmarshalJSON(text []byte) error {
	type plain member
	err := json.Unmarshal(text, (*plain)(m))
	if m.Plan == "" {
		m.Plan = "free"
	}
	m.Credit = min(m.Credit, 10)
	return err
}

func (p *profile) UnmarshalJSON(text []byte) error {
	type plain profile
	err := json.Unmarshal(text, (*plain)(p))
	p.Name, p.Age = strings.TrimSpace(p.Name), max(p.Age, 0)
	return err
}

func (p *postpaid) UnmarshalJSON(text []byte) error {
	var own struct {
		Balance int
		Notes   []string
	}
	err := json.Unmarshal(text, &own)
	p.Balance, p.Notes = own.Balance, own.Notes
	return errors.Join(err, p.Limits.UnmarshalJSON(text))
}

func (i *invoice) UnmarshalJSON(text []byte) error {
	var plain struct {
		Total int64
		Due   time.Time
	}
	err := json.Unmarshal(text, &plain)
	*i = invoice{cents(plain.Total), dueDay{plain.Due}}
	return err
}

func (t *tallied) UnmarshalJSON(text []byte) error {
	type plain tallied
	timesDecoded.Add(1)
	return json.Unmarshal(text, (*plain)(t))
}

// encodeInTurn returns the error for the last value. The others must be stored.
func encodeInTurn[T any](values ...T) error {
	c := codec.JSON[T]()
	for _, v := range values[:len(values)-1] {
		assert.Value(c.Encode(v))
	}
	return assert.Err(c.Encode(values[len(values)-1]))
}

func TestJSONRefusesWhatAnUnmarshalMethodDoesNotReadBack(t *testing.T) {
	t.Parallel()

	type (
		amount   struct{ *big.Int }
		nested   struct{ prepaid }
		twoLents struct {
			Limits
			Email
		}
		endpoint struct {
			netip.Addr
			Port int
		}
		parts = []struct{ Price int64 }
	)
	const (
		name    = "give the embedded field a name"
		marshal = "give the type a marshal method"
	)
	day := dueDay{time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)}

	tests := map[string]struct {
		err       error
		typ, cure string
	}{
		"an inherited method":      {encodeInTurn(prepaid{Limits{50}, 1250, ""}), "prepaid", name},
		"one beside a default":     {encodeInTurn(inEuros{Limits{50}, 1250, "EUR"}), "inEuros", name},
		"a forgotten field":        {encodeInTurn(forgetful{"ann", ""}, forgetful{"ann", "secret"}), "forgetful", marshal},
		"an unset enum":            {encodeInTurn(struct{ Phase phase }{}), "phase", "this one is unset"},
		"a debt":                   {encodeInTurn([1]prepaid{{Balance: -1250}}), "prepaid", name},
		"two levels":               {encodeInTurn(nested{prepaid{Limits{50}, 1250, ""}}), "nested", name},
		"two embedded methods":     {encodeInTurn(twoLents{Limits{50}, "secret"}), "twoLents", name},
		"an embedded pointer":      {encodeInTurn(amount{big.NewInt(1250)}), "amount", name},
		"a date":                   {encodeInTurn([]*dueDay{nil, &day}), "dueDay", name},
		"a number that grows":      {encodeInTurn(struct{ Price cents }{1250}), "cents", marshal},
		"a number that vanishes":   {encodeInTurn(struct{ Grade grade }{2}), "grade", marshal},
		"a struct that vanishes":   {encodeInTurn(webhook{"secret"}), "webhook", marshal},
		"UnmarshalText":            {encodeInTurn(rank(1250)), "rank", marshal},
		"an element":               {encodeInTurn([]cents{0, 1250}), "cents", marshal},
		"the value of a map":       {encodeInTurn(map[string]cents{"a": 1250}), "cents", marshal},
		"a pointer":                {encodeInTurn(new(new(cents(1250)))), "cents", marshal},
		"a key that grows":         {encodeInTurn(map[salted]int{"secret": 1}), "salted", marshal},
		"a key that is rejected":   {encodeInTurn(map[phase]int{"secret": 1}), "phase", marshal},
		"a key that loses a field": {encodeInTurn(map[endpoint]int{{netip.IPv6Loopback(), 1250}: 1}), "endpoint", name},
		"a Recent":                 {encodeInTurn(fold.Recent[string, cents]{}.Add("a", 1250, 5)), "cents", marshal},

		"after one without other fields": {encodeInTurn(prepaid{Limits: Limits{5}}, prepaid{Owner: "secret"}), "prepaid", name},
		"after a price of 0":             {encodeInTurn(purchase{ID: "a"}, purchase{ID: "a", Price: 1250}), "purchase", marshal},
		"after 0 in a list":              {encodeInTurn(purchase{Parts: parts{{0}}}, purchase{Parts: parts{{1250}, {0}}}), "purchase", marshal},
		"after 0 in a map":               {encodeInTurn(priceList{"a": 0}, priceList{"a": 0, "b": 1250}), "priceList", marshal},
		"after other members of an enum": {encodeInTurn[phase]("open", "closed", "secret"), "phase", marshal},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			assert.Contains(t, fmt.Sprint(test.err), "unmarshal method of codec_test."+test.typ, test.cure)
			assert.NotContains(t, fmt.Sprint(test.err), "1250")
			assert.NotContains(t, fmt.Sprint(test.err), "secret")
		})
	}
}

func TestJSONTriesTheZeroValueAfterManyOthers(t *testing.T) {
	t.Parallel()

	c := codec.JSON[mailbox]()
	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() {
			for i := range 500 {
				assert.NoError(t, assert.Err(c.Encode(mailbox(fmt.Sprint(writer, "@", i)))))
			}
		})
	}
	writers.Wait()

	assert.ErrorContains(t, assert.Err(c.Encode("")), "does not read back")
}

// Up to Go 1.26, encoding/json calls the unmarshal method of an unnamed struct only behind a pointer.
func TestJSONTriesAnUnnamedStructWhereItStands(t *testing.T) {
	t.Parallel()

	type plan = struct{ *Limits }
	current := plan{&Limits{7}}

	assert.ErrorContains(t, encodeInTurn(current), "does not read back")
	assert.ErrorContains(t, encodeInTurn([]*plan{&current}), "does not read back")

	asField := encodeInTurn(struct{ Current plan }{current})
	assert.Equal(t, asField != nil, jsonvalue.V2)

	// The marshal method is called in every release.
	stamp := encodeInTurn(struct{ At struct{ time.Time } }{})
	assert.Equal(t, stamp != nil, !jsonvalue.V2)
}

// storeAndRead returns the error of encoding v, or of decoding the result.
func storeAndRead[T any](v T) error {
	c := codec.JSON[T]()
	stored, err := c.Encode(v)
	if err != nil {
		return err
	}
	return assert.Err(c.Decode(stored))
}

func TestJSONStoresHealthyTypesWithAnUnmarshalMethod(t *testing.T) {
	t.Parallel()

	type (
		stamp struct{ time.Time }
		total struct{ big.Int }
	)
	tags := shuffled{"a": true, "b": true, "c": true}

	tests := map[string]error{
		"a text that is normalized":       storeAndRead([]Email{"Ann@Example.com", " ", ""}),
		"a key that is normalized":        storeAndRead(map[Email]int{"Ann@Example.com": 1}),
		"a default, a set and a nonce":    storeAndRead([]member{{}, {Credit: 99, Tags: tags, Secret: "s"}}),
		"a blank and a negative number":   storeAndRead(profile{" ", -1}),
		"a method beside an embedded one": storeAndRead([]postpaid{{Limits{5}, 900, nil}, {Notes: []string{}}}),
		"a wrapped time":                  storeAndRead(map[stamp]stamp{{time.Now()}: {time.Now()}}),
		"a wrapped number":                storeAndRead(&total{*big.NewInt(7)}),
		"parts that their owner reads":    storeAndRead(invoice{1250, dueDay{time.Now()}}),
		"bytes":                           storeAndRead([]grade{1, 2}),
		"an any":                          storeAndRead[any](cents(1250)),
		"a nil pointer":                   storeAndRead(struct{ Due *dueDay }{}),
		"a field that is left out": storeAndRead(struct {
			Due dueDay `json:",omitzero"`
		}{}),
	}
	for name, err := range tests {
		t.Run(name, func(t *testing.T) { assert.NoError(t, err) })
	}
}

// grownAccount was once stored as a bare balance.
type grownAccount struct{ Balance, Rejected int }

func (a *grownAccount) UnmarshalJSON(text []byte) error {
	if json.Unmarshal(text, &a.Balance) == nil {
		return nil
	}
	type plain grownAccount
	return json.Unmarshal(text, (*plain)(a))
}

func TestJSONLetsAnUnmarshalMethodReadAnEarlierForm(t *testing.T) {
	t.Parallel()
	c := codec.JSON[grownAccount]()

	assert.Equal(t, assert.Value(c.Decode([]byte("100"))), grownAccount{Balance: 100})

	stored := assert.Value(c.Encode(grownAccount{1000, 1}))
	assert.Equal(t, assert.Value(c.Decode(stored)), grownAccount{1000, 1})
}

func TestJSONDoesNotDecodeEachWrite(t *testing.T) {
	t.Parallel()

	c := codec.JSON[tallied]()
	var state tallied
	for i := range 100 {
		state.Lines = append(state.Lines, i+1)
		assert.Value(c.Encode(state))
	}
	assert.Equal(t, timesDecoded.Load(), 1)
}
