package compat_test

// An intention is a difference from earlier releases that TestBehaviorOfReleases accepts. There are only
// two good reasons: a wrong result was corrected, or a regression was undone.
type intention struct {
	reason   string
	releases string // those that differ, separated by spaces
	table    string

	// These regular expressions select the differences. Keep them narrow, or they hide the next regression.
	scenario string
	change   string // as the failure prints it
	now      string // the result of the working tree
}

var intended = []intention{
	// 0.5 corrected these results of 0.4, and 0.5 stands.
	{
		reason: "all NAT64 clients shared one limit", releases: "0.4", table: "input",
		scenario: `^ClientIP.*64:ff9b::`, change: `64:ff9b::/64`, now: `192\.0\.2\.1`,
	},
	{
		reason: "a field that a marshaler omits was lost silently", releases: "0.4", table: "input",
		scenario: `profile that omits (a field, value 2|a time, value [12])`, change: `^loses`, now: `^\[\]`,
	},
	{
		reason: "a Session from before a login by Rotate could change or end the new user's session", releases: "0.4", table: "calls",
		scenario: `\.(Save|Update|End|EndAll|Logout|Start|Remember) \[login by Rotate\]`, change: `no error|ended:1`,
	},
	{
		reason: "a lease that was passed on by its token was observed as lost", releases: "0.4", table: "calls",
		scenario: `lacksChannels:false. \[(Adopt|Release by token)\]`, change: `acquired:1 lost:1`, now: `acquired:1 released:1`,
	},
	{
		reason: "of several limits that are used up, the headers did not describe the one that lasts longest", releases: "0.4", table: "http",
		scenario: `^stacked .*(LegacyHeaders|ResetAsEpoch|refund)$`, change: `a 200, has X-Ratelimit-(Limit|Reset)`,
	},
	{
		reason: "the same in a denial; the headers precede OnLimited, so they cannot show that it refunds the outer limit", releases: "0.4", table: "http",
		scenario: `^stacked \w+ 2/.* around fixed 1/s`, change: `response 2, a 429, has X-Ratelimit-(Limit|Reset)`,
	},
	{
		reason: "Retry-After ignored an outer limit that the denied request had used up", releases: "0.4", table: "http",
		scenario: `^stacked \w+ 2/.* around fixed 1/s, (default|LegacyHeaders|ResetAsEpoch)$`, change: `response 2, a 429, has Retry-After: 1"`,
	},
	{
		reason: "a string without a TTL under lock: blocked its mutex forever, and could not be released", releases: "0.4", table: "keys",
		scenario: `^CLI locks release permanent-\S+ -apply beside`, change: `^deletes lock:permanent-`,
	},
	{
		reason: "boards remove missed a member that a running Merge had copied, so it scans twice", releases: "0.4", table: "keys",
		scenario: `^CLI boards remove`, change: `more commands`, now: `, 4\d\d commands`,
	},
	{
		reason: "an hourly job could fail for good without an alert; two failures an hour apart, with no success, look the same", releases: "0.4", table: "alerts",
		scenario: `^a (quiet night|leader) fails over (5[4-9]|[6-9]\d|1\d\d) minutes`, change: `(RateLimits|Locks)Unavailable`,
	},

	// These regressions of 0.5 are undone, and 0.4 stands.
	{
		reason: "without a subscription, a loss during work was observed as released", releases: "0.5", table: "calls",
		scenario: `readsToken:true lacksChannels:true`, change: `acquired:1 released:1`, now: `acquired:1 lost:1`,
	},
	{
		reason: "locks release deleted the application's permanent keys under a shared prefix", releases: "0.5", table: "keys",
		scenario: `^CLI locks release permanent-.* -prefix myapp:`, change: `exit code 0`, now: `harms \[\]`,
	},

	// 0.6 corrects these results.
	{
		reason: "limits reset deleted the application's counters that outlive their date", releases: "0.4 0.5", table: "keys",
		scenario: `^CLI limits reset (permanent|expiring)-count .* -prefix myapp:`, change: `exit code 0`, now: `harms \[\]`,
	},
}
