package csvfile

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/width"

	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// The parts of a date, in lower case and with single spaces. The layouts of package time do not do here: it would take
// thousands to combine these parts, they do not say why a value fails, and they read an unknown zone as UTC.
const (
	weekdaySyntax   = `(?:(?P<weekday>(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*)\.?,? )?`
	daySyntax       = `(?P<day>\d\d?)(?:st|nd|rd|th)?`
	monthNameSyntax = `(?P<monthName>\pL{3,})\.?`
	yearSyntax      = `(?P<year>\d{4}|\d\d)`
	separatorSyntax = `(?:[-/.,]? |[-/.])`
	compactSyntax   = `(?P<year>[12]\d{3})(?P<month>\d\d)(?P<day>\d\d)`

	dateSyntax = `(?:` + compactSyntax + // 20240131
		`|(?P<year>\d{4})` + separatorSyntax + `(?:(?P<month>\d\d?)|` + monthNameSyntax + `)` + separatorSyntax + daySyntax + `\.?` + // 2024/1/31
		`|(?P<year>\d{4})[年년] ?(?P<month>\d\d?)[月월] ?(?P<day>\d\d?)[日일]` + // 2024年1月31日
		`|` + daySyntax + `(?: of |` + separatorSyntax + `)?` + monthNameSyntax + separatorSyntax + `?` + yearSyntax + // 31 Jan 2024
		`|` + monthNameSyntax + separatorSyntax + daySyntax + separatorSyntax + yearSyntax + // January 31, 2024
		`|(?P<left>\d\d?)` + separatorSyntax + `(?P<right>\d\d?)` + separatorSyntax + yearSyntax + `\.?)` // 31/01/2024

	fractionSyntax = `(?:[.,](?P<fraction>\d+))?`
	halfSyntax     = ` ?(?P<half>[ap])(?:\. ?)?m\.?`

	clockSyntax = `(?:(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)` + fractionSyntax + `)?(?:` + halfSyntax + `| uhr)?` + // 9:30
		`|(?P<hour>\d\d?)\.(?P<minute>\d\d)\.(?P<second>\d\d)` + fractionSyntax + `(?:` + halfSyntax + `)?` + // 9.30.00
		`|(?P<hour>\d\d?)` + halfSyntax + `)` // 9 am

	// Only historical offsets have seconds, and those are never 00.
	offsetSyntax = `(?P<sign>[-+−])(?P<offsetHour>[01]?\d)(?::?(?P<offsetMinute>[0-5]\d)(?::(?P<offsetSecond>0[1-9]|[1-5]\d))?)?`
	// A name may follow the offset, as in +0100 CET, +0400 +04, GMT+0100 (CET) and +01:00[Europe/Berlin].
	zoneSyntax = `(?P<zone> ?\((?:utc|gmt)(?: ?` + offsetSyntax + `)?\)` + // (GMT+1)
		`|(?: ?(?:z|utc?|gmt))?(?: ?` + offsetSyntax + `)?)` +
		`(?P<zoneName> [a-z]{3,5}| [a-z]+/[a-z_/]+| [-+]\d\d(?:\d\d)?| \(.+\)|\[.+\])?`
)

var spellings = []*regexp.Regexp{
	// Wed, 31 Jan 2024 09:30:00 +0100
	regexp.MustCompile(`^` + weekdaySyntax + dateSyntax + `(?:(?:(?P<iso>t)|:|,? (?:at )?)` + clockSyntax + zoneSyntax + `)?$`),
	// 20240131T093000Z
	regexp.MustCompile(`^` + compactSyntax + `[t ]?(?P<hour>\d\d)(?P<minute>\d\d)(?P<second>\d\d)` + fractionSyntax + zoneSyntax + `$`),
	// Wed Jan 31 09:30:00 UTC 2024
	regexp.MustCompile(`^` + weekdaySyntax + monthNameSyntax + ` ` + daySyntax + ` ` + clockSyntax + zoneSyntax + ` (?P<year>\d{4})$`),
	// Wed Jan 31 09:30:00 2024 UTC
	regexp.MustCompile(`^` + weekdaySyntax + monthNameSyntax + ` ` + daySyntax + ` ` + clockSyntax + ` (?P<year>\d{4})` + zoneSyntax + `$`),
}

var errDateOrder = errors.New("the order of day and month is ambiguous: set -dates day-first or month-first")

// parseDate returns RFC 3339 text, or a date cell if that is wanted and loses nothing.
func parseDate(text, order string, asCell bool) (any, error) {
	t, err := parseTime(text, order)
	if err != nil {
		return nil, err
	}

	if days, exact := serial.Days(t); asCell && exact {
		return days, nil
	}
	if typeOf(text) == Date {
		return text, nil
	}
	return t.Format(time.RFC3339Nano), nil
}

// looksLikeDate reports whether text is a date, at least once the order of day and month is given.
func looksLikeDate(text string) bool {
	_, err := parseTime(text, "")
	return err == nil || errors.Is(err, errDateOrder)
}

// parseTime reads a date with an optional time. Without an offset it is UTC. The order is [Options.Dates].
func parseTime(text, order string) (time.Time, error) {
	if t, ok := serial.Parse(text); ok {
		_, offset := t.Zone()
		return t, checkOffset(duration(0, 0, offset), t.Year())
	}

	parts := splitDate(text)
	if parts == nil {
		return time.Time{}, errors.New("the value is not a date with a year, a month and a day, such as 2024-01-31 or 31 Jan 2024 09:30 +01:00")
	}

	date, dateErr := parts.date(order)
	clock, clockErr := parts.clock()
	offset, offsetErr := parts.offset()
	if err := cmp.Or(dateErr, clockErr, offsetErr, checkOffset(offset, date.Year())); err != nil {
		return time.Time{}, err
	}

	t := date.Add(clock - offset)
	if offset%time.Minute != 0 { // RFC 3339 has no seconds in an offset.
		return t, nil
	}
	return t.In(time.FixedZone("", int(offset.Seconds()))), nil
}

// checkOffset returns an error for an offset that no place had in that year. It is probably the end of a period, as in
// 09:00:00-17:00. Old times keep their odd offsets, which PostgreSQL exports: Alaska was 15 hours ahead of UTC
// until 1867, and Liberia's offset had seconds until 1972.
func checkOffset(offset time.Duration, year int) error {
	tooLarge := offset < -12*time.Hour || offset > 14*time.Hour
	hasSeconds := offset%time.Minute != 0
	if tooLarge && year > 1867 || hasSeconds && year > 1972 {
		return errors.New("no place has such an offset from UTC: if the time is a period, write only its start")
	}
	return nil
}

// dateParts has the text of the groups of one of the [spellings], by name.
type dateParts map[string]string

// splitDate returns nil if text has none of the spellings.
func splitDate(text string) dateParts {
	text = strings.ToLower(strings.Join(strings.Fields(width.Fold.String(text)), " "))

	for _, spelling := range spellings {
		if groups := spelling.FindStringSubmatch(text); groups != nil {
			parts := dateParts{}
			for i, name := range spelling.SubexpNames() {
				parts[name] += groups[i] // Of the groups with one name, only one has matched.
			}
			return parts
		}
	}
	return nil
}

// number returns 0 for a part that is missing.
func (p dateParts) number(name string) int {
	n, _ := strconv.Atoi(p[name])
	return n
}

// date returns the start of the day in UTC.
func (p dateParts) date(order string) (time.Time, error) {
	if len(p["year"]) < 4 {
		return time.Time{}, errors.New("a year of two digits is ambiguous: write all four")
	}
	month, day, err := p.monthAndDay(order)
	if err != nil {
		return time.Time{}, err
	}

	date := time.Date(p.number("year"), time.Month(month), day, 0, 0, 0, 0, time.UTC)
	exists := int(date.Month()) == month && date.Day() == day
	switch {
	case !exists && p["left"] != "" && order != "":
		return time.Time{}, fmt.Errorf("there is no such %s date", order)
	case !exists:
		return time.Time{}, errors.New("there is no such date")
	case !abbreviates(p["weekday"], date.Weekday()):
		return time.Time{}, errors.New("the date falls on another day of the week")
	}
	return date, nil
}

func (p dateParts) monthAndDay(order string) (month, day int, err error) {
	left, right := p.number("left"), p.number("right")
	switch {
	case p["monthName"] != "":
		month, err = monthNamed(p["monthName"])
		return month, p.number("day"), err
	case p["month"] != "":
		return p.number("month"), p.number("day"), nil
	case order == "day-first", order == "" && left > 12:
		return right, left, nil
	case order == "month-first", right > 12, left == right:
		return left, right, nil
	}
	return 0, 0, errDateOrder
}

func monthNamed(name string) (int, error) {
	for month := time.January; month <= time.December; month++ {
		if abbreviates(name, month) {
			return int(month), nil
		}
	}
	return 0, errors.New("the month has no English name: write its number")
}

func abbreviates(short string, name fmt.Stringer) bool {
	return strings.HasPrefix(strings.ToLower(name.String()), short)
}

// clock returns the time since the start of the day.
func (p dateParts) clock() (time.Duration, error) {
	hour, minute, second := p.number("hour"), p.number("minute"), p.number("second")
	switch {
	case hour > 23, hour > 12 && p["half"] != "", minute > 59, second > 59:
		return 0, errors.New("there is no such time of day")
	case p["half"] == "a":
		hour %= 12
	case p["half"] == "p":
		hour = hour%12 + 12
	}

	nanoseconds, _ := strconv.Atoi((p["fraction"] + "000000000")[:9])
	return duration(hour, minute, second) + time.Duration(nanoseconds), nil
}

// offset returns how far the clock is ahead of UTC.
func (p dateParts) offset() (time.Duration, error) {
	offset := duration(p.number("offsetHour"), p.number("offsetMinute"), p.number("offsetSecond"))
	switch {
	case p["zone"] == "" && p["zoneName"] != "":
		return 0, errors.New("the name of a time zone can stand for several offsets: write the offset, such as +01:00")
	case strings.HasPrefix(p["zone"], "-") && p["second"] == "" && p["iso"] == "":
		return 0, errors.New("the time may be a period or have an offset: write an offset after the seconds, as in 09:30:00-10:00")
	case p["sign"] == "+":
		return offset, nil
	}
	return -offset, nil
}

func duration(hours, minutes, seconds int) time.Duration {
	return time.Duration(3600*hours+60*minutes+seconds) * time.Second
}
