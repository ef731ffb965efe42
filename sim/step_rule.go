package sim

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// The laws of the user's functions that are tested without a store, beside [kit.Pure] and
// [kit.Replay].
var (
	alone = kit.Law{Name: "a step depends on its record and input alone",
		Fix: "A batch may be folded again, later and by another process. Use no clock, no randomness and no package variables in the step, and do not change the input. If the step needs the time, put it into the input."}
	unchanged = kit.Law{Name: "a step that says unchanged has changed nothing",
		Fix: "If the step changed the record, return changed true, because a record that is returned with changed false is not written. Otherwise return the record as it was given."}
	kept = kit.Law{Name: "an applied entry stays in the record",
		Fix: "Keep the identity of every entry that was applied, because without it the next replay is applied again. If the step removes old entries on purpose, set StepKit.Forgets."}
	alike = kit.Law{Name: "a replay has the output of its entry",
		Fix: "Find in the record what the step returned for the entry, and return that again. If the output for a replay is different on purpose, set StepKit.SameOutput."}
	stored = kit.Law{Name: "a body is read back as it was stored",
		Fix: "Encode must keep every part of a body that the step can return, and Decode must restore it, with the difference between a nil and an empty slice. The step must reject an input that cannot be stored."}
	shown = kit.Law{Name: "a view depends on its record alone",
		Fix: "Any process may make the view, at any time, while others use the record. Use no clock and no randomness, do not depend on the order of a map, and do not change the record (slices.Clone before a sort)."}
	shownRows = kit.Law{Name: "rows depend on their record alone", Fix: shown.Fix}
	oneRow    = kit.Law{Name: "a row belongs to one entry",
		Fix: "Yield each row with the identity of the entry that it shows, and each identity once, because the store finds rows by these identities."}
	sameRow = kit.Law{Name: "the row of an entry never changes",
		Fix: "Make a row only from what is known when its entry is applied, because a row that was written is not written again. What changes later (a total, a status) belongs in a view of the whole record."}
)

// rule is a law and its check. The check returns how inputs break the law, or "".
type rule[I any] struct {
	law   kit.Law
	check func(t *testing.T, inputs []I) string
}

// rules returns the rules that can be checked with the fields that are set. Each relies on those
// before it.
func (k *StepKit[I, ID, B, O]) rules() []rule[I] {
	rules := []rule[I]{
		{alone, k.alone}, {unchanged, k.unchanged}, {kit.Pure, k.pure}, {kit.Replay, k.replay}, {kept, k.kept}, {alike, k.alike},
	}
	if k.Codec.Encode != nil {
		rules = append(rules, rule[I]{stored, k.stored})
	}
	if k.View != nil {
		rules = append(rules, rule[I]{shown, k.shown(k.View)})
	}
	if k.Rows != nil {
		rules = append(rules, rule[I]{shownRows, k.shown(k.rowsByID)}, rule[I]{oneRow, k.oneRow}, rule[I]{sameRow, k.sameRow})
	}
	if k.Invariant != nil {
		rules = append(rules, rule[I]{reach.Holds, k.invariant})
	}
	return rules
}

// stage is an input, and what the step returned for it.
type stage[I, B, O any] struct {
	input   I
	body    B
	output  O
	changed bool
}

func (s stage[I, B, O]) String() string {
	return snapshot.Sprintf("(%+v, %+v, %v)", s.body, s.output, s.changed)
}

// run applies inputs to the zero body.
func (k *StepKit[I, ID, B, O]) run(inputs []I) (stages []stage[I, B, O]) {
	var s stage[I, B, O]
	for _, s.input = range inputs {
		s.body, s.output, s.changed = k.step(s.body, s.input)
		k.applied = k.applied || s.changed
		stages = append(stages, s)
	}
	return stages
}

// body returns the body after inputs were applied to the zero body. Each call makes a new one.
func (k *StepKit[I, ID, B, O]) body(inputs []I) (body B) {
	for _, input := range inputs {
		body, _, _ = k.step(body, input)
	}
	return body
}

// inAnotherYear calls f in a bubble of synctest, where it is the year 2000.
func inAnotherYear(t *testing.T, f func()) {
	synctest.Test(t, func(*testing.T) { f() })
}

func (k *StepKit[I, ID, B, O]) alone(t *testing.T, inputs []I) string {
	now := k.run(inputs)
	var then []stage[I, B, O]
	inAnotherYear(t, func() { then = k.run(inputs) })
	for i, s := range now {
		if !k.equal(s, then[i]) {
			return snapshot.Sprintf("a step with %+v returned %v, and when the same inputs were folded again %v",
				snapshot.Input(s.input), s, then[i]) +
				difference("result", s, then[i])
		}
	}
	return ""
}

func (k *StepKit[I, ID, B, O]) unchanged(_ *testing.T, inputs []I) string {
	var before B
	for _, s := range k.run(inputs) {
		if !s.changed && !k.equal(before, s.body) {
			return snapshot.Sprintf("a step with %+v was given %+v and returned %v",
				snapshot.Input(s.input), before, s) + difference("body", before, s.body)
		}
		before = s.body
	}
	return ""
}

// pure applies two inputs to the same body, and compares the results with a body that shares no
// memory with it.
func (k *StepKit[I, ID, B, O]) pure(_ *testing.T, inputs []I) string {
	var body, want B
	for i, input := range inputs {
		giveRoom(reflect.ValueOf(&body).Elem())
		next, _, _ := k.step(body, input)
		if !k.equal(body, want) {
			return snapshot.Sprintf("a step with %+v changed the record that it was given from %+v to %+v", snapshot.Input(input), want, body) +
				difference("body", want, body)
		}
		if i+1 == len(inputs) {
			break
		}

		k.step(body, inputs[i+1])
		want, _, _ = k.step(want, input)
		if !k.equal(next, want) {
			return snapshot.Sprintf("a step with %+v from %+v made %+v, and another one from there, with %+v, made that %+v",
				snapshot.Input(input), body, want, snapshot.Input(inputs[i+1]), next) + difference("body", want, next)
		}
		body = next
	}
	return ""
}

// giveRoom gives the slices of a body spare capacity, as the slices of a decoded body may have.
func giveRoom(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.Kind() != reflect.Struct && field.Kind() != reflect.Slice {
				continue
			}
			giveRoom(reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()) // So that unexported fields can be changed too.
		}
	case reflect.Slice:
		if !v.IsNil() {
			v.Grow(4)
		}
		for i := range v.Len() {
			giveRoom(v.Index(i))
		}
	}
}

// logged returns the IDs in a body as a set.
func (k *StepKit[I, ID, B, O]) logged(body B) map[ID]bool {
	log := k.Log(body)
	set := make(map[ID]bool, len(log))
	for _, id := range log {
		set[id] = true
	}
	return set
}

// resubmits reports whether input n is submitted again after stage at. A long history takes the
// latest input and a sample of the others, in which every age occurs.
func (k *StepKit[I, ID, B, O]) resubmits(at, n int) bool {
	return !k.long || n == at || (at+n)%47 == 0
}

func (k *StepKit[I, ID, B, O]) replay(_ *testing.T, inputs []I) string {
	for at, s := range k.run(inputs) {
		log := k.Log(s.body)
		for n, input := range inputs { // Later ones too, because one may have the identity of an entry.
			if !k.resubmits(at, n) || !slices.Contains(log, k.id(input)) {
				continue
			}
			if next, _, changed := k.step(s.body, input); changed {
				return snapshot.Sprintf("the record %+v holds the identity of %+v, and a step with it made %+v", s.body, snapshot.Input(input), next) +
					difference("body", s.body, next)
			}
		}
	}
	return ""
}

func (k *StepKit[I, ID, B, O]) kept(_ *testing.T, inputs []I) string {
	var before []ID
	for _, s := range k.run(inputs) {
		if s.changed {
			before = append(slices.Clip(before), k.id(s.input))
		}
		log, logged := k.Log(s.body), k.logged(s.body)
		for _, id := range before {
			if !logged[id] && !k.forgets(s, id) {
				return snapshot.Sprintf("after a step with %+v the record holds %+v, but not %+v", snapshot.Input(s.input), log, id)
			}
		}
		before = log
	}
	return ""
}

// forgets reports whether the body of a stage may lack an entry. A long history fills any
// deduplication window, so by default it asks only for the newest entry.
func (k *StepKit[I, ID, B, O]) forgets(s stage[I, B, O], id ID) bool {
	if k.Forgets == nil {
		return k.long && id != k.id(s.input)
	}
	return k.Forgets(s.body, id)
}

func (k *StepKit[I, ID, B, O]) alike(_ *testing.T, inputs []I) string {
	same := k.SameOutput
	if same == nil {
		same = func(first, again O) bool { return k.equal(first, again) }
	}
	stages := k.run(inputs)
	applied := map[ID]int{} // An entry that was removed may be applied again, with another output.
	for at, s := range stages {
		if s.changed {
			applied[k.id(s.input)] = at
		}
		log := k.Log(s.body)
		for n, entry := range stages[:at+1] {
			if !entry.changed || !k.resubmits(at, n) || applied[k.id(entry.input)] != n || !slices.Contains(log, k.id(entry.input)) {
				continue
			}
			if _, again, _ := k.step(s.body, entry.input); !same(entry.output, again) {
				return snapshot.Sprintf("the output for %+v was %+v, and that for its replay %+v", snapshot.Input(entry.input), entry.output, again) +
					difference("output", entry.output, again)
			}
		}
	}
	return ""
}

func (k *StepKit[I, ID, B, O]) stored(_ *testing.T, inputs []I) string {
	for _, s := range k.run(inputs) {
		text, err := k.Codec.Encode(s.body)
		if err != nil {
			return snapshot.Sprintf("%+v cannot be stored: %v", s.body, err)
		}
		back, err := k.Codec.Decode(text)
		if err != nil {
			return snapshot.Sprintf("%+v was stored as %q, which cannot be read: %v", s.body, text, err)
		}
		if !k.equal(back, s.body) {
			return snapshot.Sprintf("%#v was stored as %q, and read back as %#v", s.body, text, back) + difference("body", s.body, back)
		}
	}
	return ""
}

func (k *StepKit[I, ID, B, O]) invariant(_ *testing.T, inputs []I) string {
	var outputs []O
	for _, s := range k.run(inputs) {
		if !s.changed {
			continue
		}

		outputs = append(outputs, s.output)
		if err := k.Invariant(s.body, slices.Clone(outputs)); err != nil {
			return snapshot.Sprintf("%q. After a step with %+v the record is %+v", err, snapshot.Input(s.input), s.body)
		}
	}
	return ""
}
