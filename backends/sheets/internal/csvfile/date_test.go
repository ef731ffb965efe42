package csvfile_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
)

// readDate returns the cell that text becomes in a column that is declared to hold times.
func readDate(text, order string) (any, error) {
	cells, err := read("id;v\nk;"+text, nil, csvfile.Options{Declared: map[string]string{"v": "time"}, Dates: order})
	if err != nil {
		return nil, err
	}
	return cells[0], nil
}

func TestUnambiguousDatesNeedNoFlag(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{
		"2026-03-04T00:00:00Z": {
			"2026-03-04", "2026/03/04", "2026/3/4", "2026.03.04", "2026. 3. 4.", "20260304", "2026-Mar-04", "2026年3月4日", "2026년 3월 4일",
			"２０２６/０３/０４", "04 MAR 2026", "4-Mar-2026", "04mar2026", "4. March 2026", "4th of March, 2026", "March 4, 2026",
			"Mar. 4th 2026", "Wednesday, March 4, 2026", "2026-03-04 12:00 AM",
		},
		"2026-09-13T00:00:00Z": {"13/09/2026", "9/13/2026", "13.9.2026", "13-09-2026", "13 Sept 2026"},
		"2026-04-04T00:00:00Z": {"04/04/2026"},
		"2026-03-04T09:30:00Z": {
			"2026-03-04T09:30", "2026-03-04 9:30", "2026-03-04 09:30:00+00", "2026-03-04 09:30:00+00:00", "2026-03-04 09:30:00Z",
			"2026-03-04t09:30:00z", "2026-03-04 09:30:00 UTC", "2026-03-04 09:30:00 +0000 UTC", "2026/03/04 09.30.00", "20260304T093000Z",
			"20260304093000", "Mar  4 2026  9:30AM", "March 4, 2026 at 9:30\u202fa.m.", "Wed, 04 Mar 2026 09:30:00 GMT",
			"Wed Mar  4 09:30:00 2026", "Wed Mar  4 09:30:00 UTC 2026", "Wed Mar 04 09:30:00 2026 UTC", "04MAR2026:09:30:00",
			"2026-03-04 9:30 (UTC)", "2026-03-04 9:30:00 a.\u00a0m.", "2026-03-04 09:30 Uhr",
		},
		"2026-03-04T12:00:00Z":    {"4 March 2026, 12 pm", "2026-03-04 12:00:00 PM"},
		"2026-03-04T21:30:00.25Z": {"2026-03-04 21:30:00,25", "2026/3/4 9:30:00.2500000 PM", "2026-03-04 21:30:00.25+00"},
		"2026-03-04T10:30:00+01:00": {
			"2026-03-04 10:30:00+01", "2026-03-04T10:30:00+0100", "2026-03-04 10:30:00 +01:00", "2026-03-04 10:30:00 +0100 CET",
			"2026-03-04T10:30+01:00[Europe/Berlin]", "2026/03/04 10:30:00 AM GMT+1", "04/Mar/2026:10:30:00 +0100",
			"Wed Mar 04 2026 10:30:00 GMT+0100 (Central European Standard Time)",
			"March 4, 2026 10:30 AM (GMT+1)", "2026-03-04 10:30 (UTC+01:00)", "2026-03-04 10:30 +0100 (UTC)",
		},
		"2026-03-13T21:30:00Z":      {"13/3/2026 9:30:00 p. m.", "13.3.2026. 21:30", "13. 3. 2026. 21:30:00"},
		"2026-03-04T09:00:00-12:00": {"2026-03-04 09:00:00-12:00", "2026-03-04T09:00:00-12:00", "2026-03-04 9:00 (GMT-12)"},
		"2026-03-04T09:00:00+14:00": {"2026-03-04 09:00:00+14"},
		"1800-01-01T00:00:00Z":      {"1799-12-31 08:03:52-15:56:08", "1800-01-01 15:02:19+15:02:19"},
		"1972-01-01T00:00:00Z":      {"1971-12-31 23:15:30-00:44:30"},
		"2026-03-04T10:30:00-03:30": {"2026-03-04 10:30:00-03:30", "2026-03-04T10:30-03:30", "2026-03-04 10:30 -0330", "2026-03-04 10:30 UTC−3:30"},
		"1880-01-01T00:00:00Z":      {"1880-01-01 00:53:28+00:53:28"},
	}

	for want, texts := range tests {
		for _, text := range texts {
			if got, err := readDate(text, ""); err != nil || got != want {
				t.Errorf("%s: got %v, %v, want %s", text, got, err, want)
			}
		}
	}
}

func TestRefusedDatesNameTheCause(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{
		"-dates day-first or month-first": {"03/04/2026", "3.4.2026 09:30", "12-11-2026"},
		"year of two digits":              {"26/03/04", "31/01/24", "04-MAR-26", "Mar 4, 26"},
		"name of a time zone":             {"2026-03-04 09:30:00 CST", "Wed Mar  4 09:30:00 IST 2026", "2026-03-04 09:30 Europe/Berlin", "2026-03-04 09:30 (CST)"},
		"may be a period":                 {"2026-03-04 09:30-10:30", "March 4, 2026 9am-11"},
		"no English name":                 {"4. März 2026", "4 mars 2026"},
		"another day of the week":         {"Thu, 04 Mar 2026"},
		"no such date":                    {"2026/13/04", "2026-02-30", "0000-00-00", "13/13/2026", "31 Apr 2026"},
		"no such time":                    {"2026-03-04 24:00", "2026-03-04 13:00 PM", "2026-03-04 09:60", "2026-03-04 23:59:60"},
		"a number, not a date":            {"2026", "2026.03", "1772616600", "20122012"},
		"no place has such an offset": {
			"2026-03-04 09:00:00-17:00", "2026-03-04T09:00:00-17:00", "2026-03-04T09:00-12:30", "2026-03-04 09:00 -17:00",
			"2026-03-04 09:00:00-10:30:15", "2026-03-04 09:00:00+15",
		},
		"a year, a month and a day": {
			"March 2026", "4 March", "10:30:00+01", "infinity", "0044-03-15 12:00:00+00 BC", "2026-03-04 9.30", "2026-03-04 09:30:00-10:30:00",
		},
	}

	for want, texts := range tests {
		for _, text := range texts {
			if got, err := readDate(text, ""); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, %v, want %s", text, got, err, want)
			}
		}
	}
}

func TestTheOrderOfDatesAppliesOnlyBeforeTheYear(t *testing.T) {
	t.Parallel()
	tests := []struct{ text, order, want string }{
		{"03/04/2026", "day-first", "2026-04-03T00:00:00Z"},
		{"03/04/2026", "month-first", "2026-03-04T00:00:00Z"},
		{"2026/03/04", "day-first", "2026-03-04T00:00:00Z"},
		{"4 Mar 2026", "month-first", "2026-03-04T00:00:00Z"},
		{"03/13/2026", "day-first", "no such day-first date"},
		{"13/03/2026", "month-first", "no such month-first date"},
	}

	for _, tt := range tests {
		if got, err := readDate(tt.text, tt.order); !strings.Contains(fmt.Sprint(got, err), tt.want) {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
}

func TestFormattedTimesReadBack(t *testing.T) {
	t.Parallel()
	layouts := []string{
		time.RFC1123Z, time.RubyDate, "2006-01-02 15:04:05 -0700 MST", "20060102T150405Z0700", "2006/1/2 3:04:05 PM Z07:00",
		"Monday, January 2, 2006 3:04:05pm GMT-07:00", "2.1.2006 15.04.05 -07:00",
	}

	rapid.Check(t, func(t *rapid.T) {
		zone := time.FixedZone("", 900*rapid.IntRange(-48, 56).Draw(t, "quarters"))
		want := time.Unix(rapid.Int64Range(-3e9, 5e9).Draw(t, "seconds"), 0).In(zone)
		text := want.Format(rapid.SampledFrom(layouts).Draw(t, "layout"))

		if got, err := readDate(text, "day-first"); err != nil || got != want.Format(time.RFC3339) {
			t.Fatalf("%s: got %v, %v, want %v", text, got, err, want)
		}
	})
}
