package csvfile_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"

	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
	"github.com/goferry/goferry/internal/assert"
)

func TestAnEncodingWithoutAMarkMustBeNamed(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, value string
		encoding    encoding.Encoding
	}{
		{"windows-1250", "Łucja Bąk", charmap.Windows1250},
		{"windows-1251", "Анна Ли", charmap.Windows1251},
		{"windows-1252", "Zoë €", charmap.Windows1252},
		{"shift_jis", "山田", japanese.ShiftJIS},
		{"utf-16le", "Ann", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{"utf-16be", "Zoë", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	}

	for _, tt := range tests {
		text := "id;v\r\nk;" + tt.value + "\r\n"
		file := assert.Value(tt.encoding.NewEncoder().String(text))

		_, err := read(file, nil, csvfile.Options{})
		assert.Contains(t, fmt.Sprint(err), "-encoding")
		assert.Equal(t, assert.Value(csvfile.ReadText(strings.NewReader(file), tt.name)), text)
	}
}

func TestFilesOfOtherPrograms(t *testing.T) {
	t.Parallel()
	const fromR = `"","id","v"` + "\n" + `"1","a",NA` + "\n" + `"2","b","NA"`
	skip := csvfile.Options{SkipUnknown: true}
	bools := csvfile.Options{Declared: map[string]string{"v": "bool,optional"}}

	tests := []struct {
		file string
		opts csvfile.Options
		want []any
		err  string
	}{
		{file: "id,v\na,t\nb,f\nc,\nd,Y\ne,N", opts: bools, want: []any{true, false, nil, true, false}},
		{file: "id,v\na,t\nb,2026/3/4", want: []any{"t", "2026/3/4"}},

		{file: ",id,v\n0,a,x", opts: skip, want: []any{"x"}},
		{file: ",id,v\n0,a,x", err: "line 2: field 1 has no header; -skip-unknown"},
		{file: ",id,v\n0,a,Lee, Ann", opts: skip, err: "needs quotes"},
		{file: "id,v,\na,Lee, Ann", opts: skip, err: "needs quotes"},

		{file: fromR, opts: csvfile.Options{SkipUnknown: true, Missing: []string{"NA"}}, want: []any{nil, "NA"}},
		{file: fromR, opts: csvfile.Options{SkipUnknown: true, Types: map[string]csvfile.Type{"v": csvfile.Text}}, want: []any{"NA", "NA"}},
		{file: fromR, opts: skip, err: `line 2, column "v": the value may stand for a missing one; to read it as a blank, set -missing "NA"; to store`},
		{file: "id,v\na,\\N", opts: bools, err: `-missing "\N"`},
		{file: "id,v\na,NA\nb,NULL", want: []any{"NA", "NULL"}},

		{file: "\ufeffid,v\na,x\n\ufeffid,v\nb,y", err: "line 3 repeats the header"},
		{file: "id,v\na,x\nV, ID\ny,b", err: "line 3 repeats the header; import joined files one by one"},
		{file: "id,v,old\na,x,1\nid,v,new\nb,y,2", opts: skip, err: "line 3 repeats the header"},
		{file: "id,v\nid,x\nb,id", err: "line 2 looks like a second header"},
		{file: "id,v\nid,x\nb,id", opts: csvfile.Options{OneHeader: true}, want: []any{"x", "id"}},
		{file: "\ufeffv,id\nx,a\n\ufeffy,b\n\ufeff\"z\",c\n\ufeff", want: []any{"x", "y", "z"}},
		{file: "v,id\n\"\ufeffx\",a\n\"y\n\ufeffz\",b", want: []any{"\ufeffx", "y\n\ufeffz"}},

		{file: "id,v\na,\ufffd", want: []any{"\ufffd"}},
		{file: "\ufeffid,v\na,\ufffd", want: []any{"\ufffd"}},
		{file: "\ufeffid,v\ra,é\rb,\xe9", err: "line 3 is not valid text"},
		{file: "\xff\xfei\x00d\x00,\x00v", err: "line 1 is not valid text"},
		{file: "id,v,other\na,x,\x00", opts: skip, want: []any{"x"}},
	}

	for _, tt := range tests {
		got, err := read(tt.file, nil, tt.opts)
		if !reflect.DeepEqual(got, tt.want) || !strings.Contains(fmt.Sprint(err), tt.err) {
			t.Errorf("%q: got %#v, %v, want %#v, %s", tt.file, got, err, tt.want, tt.err)
		}
	}
}

func TestAnExportQuotesALeadingMark(t *testing.T) {
	t.Parallel()
	var file strings.Builder
	assert.Must(t, csvfile.Write(&file, []string{"v", "id"}, rowsOf("\ufeffx"), false))

	assert.Equal(t, assert.Value(read(file.String(), nil, csvfile.Options{}))[0], any("\ufeffx"))
}

func TestEncodingsHaveTheirUsualNames(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, file, want string }{
		{"cp932", "\x8eR\x93c\x87@", "山田①"},
		{"CP936", "\xd5\xc5\xc8\xfd", "张三"},
		{"cp949", "\xb1\xe8\x8cc", "김똠"},
		{"euc_kr", "\xb1\xe8", "김"},
		{"latin-1", "Zo\xeb \x80", "Zoë €"},
		{"latin_1", "Zo\xeb \x80", "Zoë €"},
		{"iso-8859-1", "Zo\xeb \x80", "Zoë €"},
		{"latin-9", "\xa4", "€"},
		{"cp437", "Zo\x89 \x9b", "Zoë ¢"},
		{"cp850", "Zo\x89 \x9b", "Zoë ø"},
		{"850", "\x9b", "ø"},
		{"1252", "\x80", "€"},
	}

	for _, tt := range tests {
		if got, err := csvfile.ReadText(strings.NewReader(tt.file), tt.name); err != nil || got != tt.want {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, tt.want)
		}
	}

	for _, name := range []string{"ansi", "cp", "utf-7"} { // IANA has registered the last, but x/text cannot read it.
		_, err := csvfile.ReadText(strings.NewReader("id"), name)
		assert.Contains(t, fmt.Sprint(err), "no such encoding")
	}
}

func TestMissingValues(t *testing.T) {
	t.Parallel()
	const (
		allQuoted = `"id","v"` + "\n" + `"a","NULL"` + "\n" + `"b",`
		fromR     = `"id","v"` + "\n" + `"a","NA"` + "\n" + `"b",NA`
		ambiguous = `line 2, column "v": the value is one that -missing names, but it has quotes; set -quoted-missing blank`
	)
	tests := []struct {
		file, quoted, declared string
		stored                 []any
		want                   []any
		err                    string
	}{
		{file: "id,v\na,NA\nb,NULL\nc,x", want: []any{nil, nil, "x"}},
		{file: fromR, want: []any{"NA", nil}},
		{file: fromR, quoted: "blank", want: []any{nil, nil}},
		{file: fromR, declared: "int,optional", err: ambiguous},
		{file: allQuoted, err: ambiguous},
		{file: allQuoted, stored: []any{"NULL"}, err: ambiguous},
		{file: allQuoted, quoted: "blank", want: []any{nil, nil}},
		{file: allQuoted, quoted: "blank", declared: "int,optional", want: []any{nil, nil}},
		{file: allQuoted, quoted: "text", want: []any{"NULL", nil}},
		{file: "id,v\n" + `"a","NULL"`, err: ambiguous},
		{file: "id,v\n" + `"a","x"`, want: []any{"x"}},
	}

	for _, tt := range tests {
		opts := csvfile.Options{Missing: []string{"NA", "NULL"}, QuotedMissing: tt.quoted, Declared: map[string]string{"v": tt.declared}}
		got, err := read(tt.file, rowsOf(tt.stored...), opts)
		if !reflect.DeepEqual(got, tt.want) || !strings.Contains(fmt.Sprint(err), tt.err) {
			t.Errorf("%+v: got %#v, %v", tt, got, err)
		}
	}
}
