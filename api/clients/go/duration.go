package coordd

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

// A Duration is a time.Duration for the arguments and results of tasks that are shared with other languages.
// It is written as a number of seconds, and is also read from an ISO 8601 string such as "PT1M30S".
type Duration time.Duration

var isoDuration = regexp.MustCompile(`^"([-+]?)P(?:([-+]?\d+)D)?(?:T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+(?:\.\d+)?)S)?)?"$`)

func (d Duration) String() string { return time.Duration(d).String() }

// MarshalJSON writes the exact number of seconds.
func (d Duration) MarshalJSON() ([]byte, error) {
	return []byte(strings.TrimSuffix(strings.TrimRight(big.NewRat(int64(d), 1e9).FloatString(9), "0"), ".")), nil
}

// UnmarshalJSON rounds to the nearest nanosecond.
func (d *Duration) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	if seconds, valid := parseSeconds(string(data)); valid {
		if parsed, err := time.ParseDuration(seconds.FloatString(9) + "s"); err == nil {
			*d = Duration(parsed)
			return nil
		}
	}
	return fmt.Errorf("%.40s is not a duration of at most 292 years, in seconds or in ISO 8601", data)
}

func parseSeconds(text string) (*big.Rat, bool) {
	seconds, parts := new(big.Rat), isoDuration.FindStringSubmatch(text)
	if parts == nil || strings.HasSuffix(text, `P"`) || strings.HasSuffix(text, `T"`) {
		return seconds.SetString(text)
	}
	for i, unit := range []int64{86400, 3600, 60, 1} {
		if count, given := new(big.Rat).SetString(parts[i+2]); given {
			seconds.Add(seconds, count.Mul(count, big.NewRat(unit, 1)))
		}
	}
	if parts[1] == "-" {
		seconds.Neg(seconds)
	}
	return seconds, true
}
