// Package serial converts between times and date cells, which hold days since 30 December 1899.
// A cell has no time zone, so its wall clock is taken as UTC unless a zone is given.
package serial

import (
	"math"
	"sync"
	"time"
)

const (
	unixEpoch    = 25569
	first, end   = -693593, 2958466 // The years 1 and 10000.
	millisPerDay = 24 * 60 * 60 * 1000
)

// Time returns the time of a date cell, rounded to milliseconds, and false if it is out of range.
func Time(days float64) (time.Time, bool) {
	return time.UnixMilli(int64(math.Round((days - unixEpoch) * millisPerDay))).UTC(), days >= first && days < end
}

// TimeIn is [Time] for a cell whose wall clock is that of zone.
func TimeIn(days float64, zone *time.Location) (time.Time, bool) {
	t, ok := Time(days)
	local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone)
	if _, offset := local.Zone(); offset%60 != 0 { // RFC 3339 has no seconds in the offset of a historical date.
		local = time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.FixedZone("", offset/60*60))
	}
	return local, ok
}

var zones sync.Map // by name, because loading one reads a file

// Zone returns the time zone of a spreadsheet, which is named as in CLDR or like GMT-07:00.
func Zone(name string) (*time.Location, error) {
	if name == "Etc/GMT" { // The default needs no zone database.
		return time.UTC, nil
	}
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	if t, err := time.ParseInLocation("GMT-07:00", name, time.UTC); err == nil {
		return t.Location(), nil
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		zones.Store(name, zone)
	}
	return zone, err
}

// Days returns t as a date cell, and false if that would lose its offset or precision.
func Days(t time.Time) (float64, bool) {
	days := float64(t.UnixMilli())/millisPerDay + unixEpoch
	back, ok := Time(days)
	_, offset := t.Zone()
	return days, ok && offset == 0 && back.Equal(t)
}

// Parse reads an ISO 8601 date with an optional time. Without an offset it is UTC.
func Parse(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
