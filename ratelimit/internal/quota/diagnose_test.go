package quota_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

func TestParseNamesAMistakeBeforeThePeriod(t *testing.T) {
	t.Parallel()
	for cause, texts := range map[string][]string{
		`unknown multiplier "M"`:             {"1M/day", "1.5M/day", "1 M per day", "1M-D", "2M tokens/min", "1M TPM", "1M/s burst 5"},
		`unknown multiplier "million"`:       {"1 million a day", "2 million emails per month"},
		`"1e6" has an exponent`:              {"1e6/day", "1e6 per day", "1e6 rps", "1e6"},
		`"2.5E+3" has an exponent`:           {"2.5E+3/s"},
		`"10^6" has an exponent`:             {"10^6/day"},
		`unknown word "emails"`:              {"100 emails per day", "100emails/day", "10k emails a month Asia/Tokyo"},
		`unknown word "posts"`:               {"100 posts per day", "100 posts/day"},
		`unknown word "invites"`:             {"5 invites/day", "5 invites in 2 days"},
		`unknown word "keys"`:                {"5 keys/day"},
		`unknown word "API calls"`:           {"100 API calls per day"},
		`unknown word "e-mails"`:             {"100 e-mails every hour"},
		`unknown word "MB"`:                  {"10MB/s"},
		`unknown word "件"`:                   {"100件/day"},
		`unknown abbreviation "TPM"`:         {"90000 TPM", "90k TPM", "90,000TPM"},
		`as in "90000/min"`:                  {"90000 TPM"},
		`as in "50/s"`:                       {"50 tps", "50 pps"},
		`write "unlimited" to allow`:         {"off", "OFF", "none", "disabled", "false", "no limit", "inf", "inf/s", "∞", "0", "-1"},
		`"ten" is not a number`:              {"ten per minute", "ten/min"},
		`"max 100" is not a number`:          {"max 100/min"},
		`followed by "daily" instead of "/"`: {"100 daily"},
		`followed by "m" instead of "/"`:     {"100m"},
		`followed by "posts" instead of "/"`: {"100 posts"},
		`unknown unit "user"`:                {"100 per user per day"},
		`unexpected "per user"`:              {"100/day per user", "100/min per user", "10 rps per user"},
		`the burst is "1M"`:                  {"10/s burst 1M"},
	} {
		for _, text := range texts {
			_, err := quota.Parse(text)
			require.ErrorContains(t, err, cause, text)
		}
	}
}
