package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// checkNumbers returns an error if text, the JSON of the value of an any, contains a number that loses
// digits as a float64. It inspects the JSON rather than the value, to cover types that marshal themselves.
func checkNumbers(text []byte, path string) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	for token, err := d.Token(); err == nil; token, err = d.Token() {
		if n, ok := token.(json.Number); ok && losesDigits(n) {
			return fmt.Errorf("%s holds a number in an any that would lose digits when read back as a float64: use a typed field or a string", path)
		}
	}
	return nil
}

// losesDigits reports whether n changes when it is decoded as a float64 and encoded again.
func losesDigits(n json.Number) bool {
	f, err := n.Float64()
	return err != nil || significantDigits(n.String()) != significantDigits(strconv.FormatFloat(f, 'e', -1, 64))
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
