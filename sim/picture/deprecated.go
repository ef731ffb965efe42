// Package picture is deprecated. It draws a history as a self-contained HTML page.
//
// Deprecated: A failing sim.Kit draws its own history, and so does ferrysim -html.
package picture

import "github.com/goferry/goferry/sim/internal/picture"

// A history to draw, and its parts.
type (
	Picture = picture.Picture
	Step    = picture.Step
	Kind    = picture.Kind
	Call    = picture.Call
)

// The kinds of steps.
const (
	Read    = picture.Read
	Write   = picture.Write
	Trouble = picture.Trouble
	Late    = picture.Late
	Crash   = picture.Crash
	Other   = picture.Other
)
