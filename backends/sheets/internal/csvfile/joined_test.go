package csvfile_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
	"github.com/goferry/goferry/internal/assert"
)

// countMembers returns the number of rows that a file has for a table of members.
func countMembers(file string, oneHeader bool) (int, error) {
	opts := csvfile.Options{SkipUnknown: true, OneHeader: oneHeader}
	f, err := csvfile.Open(file, []string{"id", "name", "city", "born on"}, "id", opts)
	if err != nil {
		return 0, err
	}

	rows := 0
	for _, err := range f.Records() {
		if err != nil {
			return 0, err
		}
		rows++
	}
	return rows, nil
}

func TestASecondHeaderWithOtherColumnsIsRefused(t *testing.T) {
	t.Parallel()
	const (
		first = "id,name,city\nm1,Ann,Leeds\n"
		below = "line 3 looks like a second header with other columns; import joined files one by one, or set -one-header"
		above = "line 1 looks like a header with other columns than line 3; import joined files one by one"
	)
	tests := map[string]struct{ file, want string }{
		"renamed":                  {first + "id,name,phone\nm2,Bo,555", below},
		"renamed and respelled":    {first + "\ufeffID, Name ,Phone\nm2,Bo,555", below},
		"renamed and moved":        {first + "phone,id,name\n555,m2,Bo", below},
		"moved and respelled":      {"id,name,city,born on\nm1,Ann,Leeds,1990\nPhone,ID,Name,City\n555,m2,Bo,York", below},
		"key renamed":              {first + "member,name,city\nm2,Bo,York", below},
		"all others renamed":       {first + "id,nombre,ciudad\nm2,Bo,York", below},
		"one of two renamed":       {"id,city\nm1,Leeds\nid,phone\nm2,555", below},
		"less":                     {first + "id,city\nm2,York", below},
		"less, with an empty cell": {first + "id,city,\nm2,York,", below},
		"another of the table":     {"id,city\nm1,Leeds\nid,Born_On\nm2,1990", below},
		"beside an ignored column": {"id,city,note\nm1,Leeds,x\nid,phone,note\nm2,555,y", below},
		"more, unknown":            {first + "id,name,phone,city\nm2,Bo,555,York", "line 3 repeats the header"},
		"more, of the table":       {first + "id,name,city,born on\nm2,Bo,York,1990", above},
		"renamed in the first":     {"id,name,phone\nm2,Bo,555\n" + first, above},
		"key renamed in the first": {"member,name,city\nm2,Bo,York\n" + first, above},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := countMembers(tt.file, false)
			assert.Contains(t, fmt.Sprint(err), tt.want)
		})
	}
}

func TestRowsThatResembleAHeaderAreData(t *testing.T) {
	t.Parallel()
	tests := []struct {
		file      string
		oneHeader bool
		want      int
	}{
		{file: "id,name,city\nID,Idaho,Boise\nm2,Name,ID\nname,Name,NAME", want: 3},
		{file: "id,name\nid,Indonesian\nm2,name", oneHeader: true, want: 2},
		{file: "id,red,green,blue\nr1,red,,blue", want: 1},
		{file: "ID,Name,Town\nid,name,city\nm1,Ann,Leeds", want: 1},
		{file: "id,4711\nname,Members\n\nid,name,city\nm1,Ann,Leeds", want: 1},
		{file: "Export,id\nof today\nid,name,city\nm1,Ann,Leeds", want: 1},
		{file: "id,name,city\nid,name,Leeds\nm2,name,city", oneHeader: true, want: 2},
		{file: "ID,Name,Town\ntext,text,text\nid,name,city\nm1,Ann,Leeds", oneHeader: true, want: 1},
	}

	for _, tt := range tests {
		if got, err := countMembers(tt.file, tt.oneHeader); err != nil || got != tt.want {
			t.Errorf("%+v: got %d, %v", tt, got, err)
		}
	}

	_, err := countMembers("id,name\nm1,Ann\nName,ID\nBo,m2", true)
	assert.Contains(t, fmt.Sprint(err), "line 3 repeats the header")
}
