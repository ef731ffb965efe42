//go:build race

package sqlite_test

const underRaceDetector = true
