package chart

import (
	"bytes"
	"fmt"
)

// svg is a picture, as far as it has been written.
type svg struct{ bytes.Buffer }

func (s *svg) add(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

func (s *svg) begin(width, height int, title, subtitle string) {
	s.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">`, width, height)
	s.add(`<rect width="%d" height="%d" rx="6" fill="#fff"/>`, width, height)
	s.text(margin, 22, `font-size="16" font-weight="bold"`, title)
	s.text(margin, 44, `fill="#59636e"`, subtitle)
}

func (s *svg) text(x, y int, attributes, text string) {
	s.add(`<text x="%d" y="%d" %s>%s</text>`, x, y+4, attributes, text)
}

func (s *svg) bar(x, y, length int, colour string) {
	s.add(`<rect x="%d" y="%d" width="%d" height="14" fill="%s"/>`, x, y-7, max(length, 1), colour)
}

func (s *svg) verticalLine(x, top, bottom int, colour string) {
	s.add(`<path d="M%d %dV%d" stroke="%s"/>`, x, top, bottom, colour)
}

func (s *svg) end() []byte { return append(s.Bytes(), "</svg>\n"...) }
