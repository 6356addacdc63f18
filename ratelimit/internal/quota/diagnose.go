package quota

import (
	"fmt"
	"strings"
)

var (
	offPattern = lazyRegexp(`(?i)^(?:(?:off|no|none|never|false|null|nil|disabled?|inf|infinite|infinity|no-?limit)\b.*|∞.*|0|-1)$`)

	// loosePattern splits text into a number, the words after it, and a separator with the period.
	// Unlike ratePattern, it does not take the "p" of "posts" or the "in" of "invites" for a separator.
	loosePattern = lazyRegexp(`(?i)^((?:[-+]?[\d.,][\d.,_' ]*(?:k\b)?)?) ?([^/]*?) ?((?:/|\b(?:per|every|each|in|an?) ).*)?$`)

	// These patterns match the words of loosePattern.
	knownPattern        = lazyRegexp(`(?i)^(?:` + nounSyntax + `(?:-.*|per|every|each)?|[rq]p[smhd]\b.*)$`)
	exponentPattern     = lazyRegexp(`(?i)^(?:e|\^|\*\*)[-+]?\d+`)
	multiplierPattern   = lazyRegexp(`(?i)^(?:[mgbt]|mm|mn|mil|mio|bn|(?:hundred|thousand|million|billion)s?)\b`)
	abbreviationPattern = lazyRegexp(`(?i)^[a-z]p([smhd])\b`)
)

// diagnose names the mistake in a text that has failed to parse, if the mistake lies before the
// period. Otherwise it returns nil, and the parser's own error is the better one.
func diagnose(text string) error {
	const advice = `write a number of events and a period, such as "100/min"`
	if offPattern().MatchString(text) {
		return fmt.Errorf(`%.64q is not a limit; write "unlimited" to allow everything, or "0/s" to deny everything`, text)
	}
	m := loosePattern().FindStringSubmatch(text) // every line of text matches
	number, words, period := strings.TrimSpace(m[1]), m[2], m[3]
	exponent, multiplier := exponentPattern().FindString(words), multiplierPattern().FindString(words)
	abbreviation := abbreviationPattern().FindStringSubmatch(words)
	switch {
	case knownPattern().MatchString(words):
		return nil
	case number == "":
		return fmt.Errorf(`%.64q is not a number in digits; %s, or just "unlimited"`, words, advice)
	case exponent != "":
		return fmt.Errorf(`the number %.64q has an exponent; write the full number of events and a period, such as "1000000/day"`, number+exponent)
	case multiplier != "" && (period != "" || words != multiplier): // a bare "100m" may mean minutes
		return fmt.Errorf(`unknown multiplier %q: the only one is "k", so a million is "1000k" or "1000000"`, multiplier)
	case abbreviation != nil:
		per, _ := periodUnit(abbreviation[1])
		return fmt.Errorf("unknown abbreviation %q; write the period after a slash, as in %.64q", abbreviation[0], number+"/"+formatPeriod(per))
	case period == "":
		return fmt.Errorf(`the number is followed by %.64q instead of "/" or "per"; %s`, words, advice)
	}
	return fmt.Errorf(`unknown word %.64q after the number; a limit does not name what it counts, so write it like "100/day"`, words)
}
