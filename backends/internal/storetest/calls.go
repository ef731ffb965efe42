package storetest

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Whole is all that a database offers to the stores of a kind.
type Whole interface {
	durable.Engine
	durable.TxEngine
	durable.RowFinder
	durable.Copier
	durable.LogCopier
	durable.KeyRegistrar
	durable.ViewRepairer
}

// Args are what a [Call] may be given: a key, an identity or another text, and the name of a view.
type Args struct {
	context.Context
	Key, Text, View string
}

// Call is a call of an engine. Its other arguments are well formed.
type Call struct {
	Name   string
	Takes  string // Which of "key", "text" and "view" it is given.
	Writes bool
	Do     func(Whole, Args) error
}

// Calls has one call of every method of an engine, and some of those that write in several ways.
var Calls = []Call{
	{"Read", "key", false, func(e Whole, a Args) error {
		_, err := e.Read(a, a.Key)
		return err
	}},
	{"Commit of a new record", "key", true, func(e Whole, a Args) error {
		_, err := e.Commit(a, a.Key, 0, durable.StoredRecord{Body: []byte{}})
		return err
	}},
	{"Commit", "key", true, func(e Whole, a Args) error {
		_, err := e.Commit(a, a.Key, 1, durable.StoredRecord{Body: []byte{}})
		return err
	}},
	{"Refuse", "key text", true, func(e Whole, a Args) error {
		return e.Refuse(a, a.Key, 1, a.Text, false)
	}},
	{"Settle", "key text", true, func(e Whole, a Args) error {
		return e.Settle(a, a.Key, 1, nil, []durable.StoredRow{{ID: a.Text, Body: []byte{}}})
	}},
	{"CommitWithRows", "key text", true, func(e Whole, a Args) error {
		return commitWithRows(a, e, a.Key, 1, []durable.StoredRow{{ID: a.Text, Body: []byte{}}})
	}},
	{"Put", "key text", true, func(e Whole, a Args) error {
		return e.Put(a, a.Key, []durable.StoredRow{{ID: a.Text, Body: []byte{}}})
	}},
	{"Delete", "key", true, func(e Whole, a Args) error { return e.Delete(a, a.Key, 1) }},
	{"View", "key", false, func(e Whole, a Args) error {
		_, err := e.View(a, a.Key)
		return err
	}},
	{"PutView", "key", true, func(e Whole, a Args) error { return e.PutView(a, a.Key, 1, []byte{}) }},
	{"Present", "key text", false, func(e Whole, a Args) error {
		_, err := e.Present(a, a.Key, []string{a.Text})
		return err
	}},
	{"FindRows", "key text", false, func(e Whole, a Args) error {
		_, err := e.FindRows(a, a.Key, []string{a.Text})
		return err
	}},
	{"Rows", "key", false, func(e Whole, a Args) error {
		_, err := e.Rows(a, a.Key)
		return err
	}},
	{"RemoveRows", "key text", true, func(e Whole, a Args) error {
		return e.RemoveRows(a, a.Key, 1, []string{a.Text})
	}},
	{"List", "", false, func(e Whole, a Args) error {
		_, _, err := e.List(a, durable.AllKeys, "")
		return err
	}},
	{"Lag", "", false, func(e Whole, a Args) error {
		_, err := e.Lag(a)
		return err
	}},
	{"ReadLog", "key text", false, func(e Whole, a Args) error {
		_, err := e.ReadLog(a, a.Key, []string{a.Text})
		return err
	}},
	{"CommitLog of a new log", "key text", true, func(e Whole, a Args) error {
		_, _, err := e.CommitLog(a, a.Key, 0, []byte{}, []durable.StoredEntry{{ID: a.Text, Body: []byte{}}})
		return err
	}},
	{"CommitLog", "key text", true, func(e Whole, a Args) error {
		_, _, err := e.CommitLog(a, a.Key, 1, []byte{}, []durable.StoredEntry{{ID: a.Text, Body: []byte{}}})
		return err
	}},
	{"CommitLogWith", "key text view", true, func(e Whole, a Args) error {
		_, _, err := e.CommitLogWith(a, a.Key, 1, []byte{}, []durable.StoredEntry{{ID: a.Text, Body: []byte{}}}, TxViews(a.View, nil))
		return err
	}},
	{"RestoreLog", "key text", true, func(e Whole, a Args) error {
		_, err := e.RestoreLog(a, a.Key, 1, durable.StoredLog{State: []byte{}, Found: []durable.StoredEntry{{ID: a.Text, Body: []byte{}}}})
		return err
	}},
	{"Entries", "key", false, func(e Whole, a Args) error {
		_, err := e.Entries(a, a.Key, 0, 1)
		return err
	}},
	{"Identities", "key", false, func(e Whole, a Args) error {
		_, err := e.Identities(a, a.Key, 0, 1)
		return err
	}},
	{"MoveMark", "key view", true, func(e Whole, a Args) error {
		_, err := e.MoveMark(a, a.Key, backends.Mark{View: a.View, Fence: 1}, backends.Move{Shown: 1})
		return err
	}},
	{"MoveMark that leaves out", "key text view", true, func(e Whole, a Args) error {
		_, err := e.MoveMark(a, a.Key, backends.Mark{View: a.View, Fence: 1}, backends.Move{Shown: 1, Left: []backends.Left{{Refusal: backends.Refusal{Cause: a.Text}}}})
		return err
	}},
	{"MoveMarkWith", "key view", true, func(e Whole, a Args) error {
		_, err := e.MoveMarkWith(a, a.Key, backends.Mark{View: a.View, Fence: 1}, backends.Move{Shown: 1}, TxView(a.View, nil))
		return err
	}},
	{"Left", "key view", false, func(e Whole, a Args) error {
		_, err := e.Left(a, a.Key, a.View)
		return err
	}},
	{"ListLogs", "", false, func(e Whole, a Args) error {
		_, _, err := e.ListLogs(a, "")
		return err
	}},
	{"ListBehind", "view", false, func(e Whole, a Args) error {
		_, _, err := e.ListBehind(a, a.View, false, "")
		return err
	}},
	{"LagOf", "view", false, func(e Whole, a Args) error {
		_, err := e.LagOf(a, a.View)
		return err
	}},
	{"Progress", "view", false, func(e Whole, a Args) error {
		_, _, err := e.Progress(a, a.View)
		return err
	}},
	{"Views", "", false, func(e Whole, a Args) error {
		_, err := e.Views(a)
		return err
	}},
	{"Register", "view", true, func(e Whole, a Args) error { return e.Register(a, a.View) }},
	{"Drop", "view", true, func(e Whole, a Args) error { return e.Drop(a, a.View) }},
	{"TrimLog", "key", true, func(e Whole, a Args) error {
		_, _, err := e.TrimLog(a, a.Key, 1)
		return err
	}},
	{"DeleteLog", "key", true, func(e Whole, a Args) error { return e.DeleteLog(a, a.Key, 1) }},
}
