package upgrade

// The packed boards below have 600 ticks of a second in 10 bits. A value is score·1024 + tick if the
// lowest score is first, and score·1024 + 1023 − tick otherwise.
const (
	record = "1700000000000:1700000600000:1000:10"
	token  = "0b5c9f1e-7c1a-4f0e-9d3b-2a6f8e4d1c57"

	// On game, a, z and m reached 90 in this order, and low has −2.
	packedGame   = "zadd ranking:game 92883 a 92882 z 92881 m -1325 low\n set {ranking:game}~e " + record
	unpackedGame = `zadd ranking:game 90 a 90 <oooooooooz 90 <oooooooonm -2 low
		hset ranking:~numbers:{ranking:game} z <ooooooooo m <oooooooon`
)

var conversions = map[string]struct{ before, after data }{
	"earliest first": {packedGame, unpackedGame},
	"earliest first, ascending, with a TTL": {
		"zadd ranking:laps 5420 z 5421 a 302 >odd @\n set {ranking:laps}~e " + record + " @",
		`zadd ranking:laps 5 z 5 >000000000a 0 >000000000>odd @
		hset ranking:~numbers:{ranking:laps} a >000000000 >odd >000000000 @`,
	},
	"earliest first, window without ties": {
		"zadd {ranking:game}~w:2026-52 92883 a @\n set {ranking:game}~w:2026-52~e " + record + " @",
		`zadd ranking:~weekly:{ranking:game}:2026-W52 90 a @
		zadd ranking:~windows:{ranking:game} 4102444800123 weekly:2026-W52 @`,
	},
	"earliest first, emptied": {"set {ranking:game}~e " + record, ""},
	"dense, emptied":          {"zadd {ranking:game}~r 1 1", ""},
	"dense, nested prefix": {
		"zadd ranking:eu:game 1 a 1 b 1 c 1 d 2.5 e\n zadd {ranking:eu:game}~r 1 1 2.5 2.5",
		"zadd ranking:eu:game 1 a 1 b 1 c 1 d 2.5 e\n zadd ranking:eu:~scores:{ranking:eu:game} 1 1 2.5 2.5",
	},
	"dense window, tagged name": {
		"zadd ranking:{t}g~h:2026-12-25-01:00 1 a @\n zadd ranking:{t}g~h:2026-12-25-01:00~r 1 1 @",
		`zadd ranking:~hourly:ranking:{t}g:2026-12-25T01:00 1 a @
		zadd ranking:~hourlyscores:ranking:{t}g:2026-12-25T01:00 1 1 @
		zadd ranking:~windows:ranking:{t}g 4102444800123 hourly:2026-12-25T01:00 @`,
	},
	"window, tagged name": {
		"zadd ranking:{t}g~m:2026-12 1 a\n expireat ranking:{t}g~m:2026-12 4102444800",
		`zadd ranking:~monthly:ranking:{t}g:2026-12 1 a
		expireat ranking:~monthly:ranking:{t}g:2026-12 4102444800
		zadd ranking:~windows:ranking:{t}g 4102444800000 monthly:2026-12
		expireat ranking:~windows:ranking:{t}g 4102444800`,
	},
	"windows, tagged prefix, all expiries shifted": {
		"zadd {app}:r:g~d:2026-12-25 1 a @\n zadd {app}:r:g~m:2026-12 2 a @\n zadd {ranking:g}~m:2026-12 3 a @",
		`zadd ranking:~monthly:{ranking:g}:2026-12 3 a @
		zadd ranking:~windows:{ranking:g} 4102444800123 monthly:2026-12 @
		zadd {app}:r:~daily:{app}:r:g:2026-12-25 1 a @
		zadd {app}:r:~monthly:{app}:r:g:2026-12 2 a @
		zadd {app}:r:~windows:{app}:r:g 4102444800123 daily:2026-12-25 4102444800123 monthly:2026-12 @`,
	},
	"operations, glob prefix, binary name": {
		`hset {r[a]*?\:>{+}~o1 op x @`,
		`hset r[a]*?\:~firstonce:{r[a]*?\:>{+}:1 op x @`,
	},
	"shards": {
		`set {ranking:big}~n 2 @
		zadd ranking:big~s{3} 1 a @
		zadd ranking:big~s{0} 2 b @
		hset ranking:big~s{0}~o0 op x @`,
		`set ranking:~shards:{ranking:big} 2 @
		zadd ranking:~shard:2:{3}:big 1 a @
		zadd ranking:~shard:2:{0}:big 2 b @
		hset ranking:~shard:2:{0}:~firstonce:ranking:~shard:2:{0}:big:0 op x @`,
	},
	"bucket":             {"set ratelimit:api:u~b 1800000000000000+3 @", "set ratelimit:api:u 1800000000000000+3 @"},
	"bucket, odd braces": {"set l[a]*:}u{~b 1800000000000000", "set l[a]*:}u{ 1800000000000000"},
	"counter":            {"set {app}:l:u~c 1800000000000+7+2 @", "set {app}:l:u 1800000000000000+7+2 @"},
	"buckets after a counter": {
		"set ratelimit:a~c 1800000000000+7+2 @\n set ratelimit:b~b 1800000000000000 @\n set ratelimit:c~b 1800000000000000 @",
		"set ratelimit:a 1800000000000000+7+2 @\n set ratelimit:b 1800000000000000 @\n set ratelimit:c 1800000000000000 @",
	},
	"rules": {
		"hset ratelimit:u~m even 1800000000000000 odd 1800000000000000+3 day 1800000000000+7+0 @",
		"hset ratelimit:u even b1800000000000000+0 odd b1800000000000000+3 day 1800000000000000+7+0 @",
	},
	"fixed windows": {
		`set ratelimit:u:2026-12-25T01:15/15m 7 @
		set ratelimit:u:2026-12-03/720h 8 @
		set ratelimit:u:2026-12-25T01:15:00.500/1.5s 9 @`,
		`set ratelimit:u:2026-12-25T01:15/15m0s 7 @
		set ratelimit:u:2026-12-03/720h0m0s 8 @
		set ratelimit:u:2026-12-25T01:15:00.500000/1.5s 9 @`,
	},
	"fence":   {"set {lock:x}~f 1800000000000000 @", "set lock:~fence:{lock:x} 1800000000000000 @"},
	"readers": {"zadd lock:x 5 r" + token + " @", "set lock:x readers @\n zadd lock:~holders:{lock:x} 5 r" + token + " @"},
	"permits": {
		"zadd {app}:k:x 5 p3:" + token + " @",
		"set {app}:k:x permits @\n zadd {app}:k:~holders:{app}:k:x 5 p3:" + token + " @",
	},
	"session": {
		"hset session:ABCDEFGHIJKLMNOPQRST _v 1 _c 1800000000000 @",
		"hset session:ABCDEFGHIJKLMNOPQRST _v 1 _c 1800000000000 _r 1 @",
	},
}

var ambiguities = map[string]struct {
	content     data
	key, reason string
}{
	"plain score":    {packedGame + "\n zadd ranking:game 50 new", "ranking:game", `"new" has an impossible time`},
	"plain fraction": {packedGame + "\n zadd ranking:game 900.5 new", "ranking:game", "plain score 900.5"},
	"plain score, ascending": {
		"zadd ranking:laps 5420 z 50 new\n set {ranking:laps}~e " + record, "ranking:laps", `"new" seems to have a plain score`,
	},
	"large plain score, ascending": {
		"zadd ranking:laps 5420 z 200 new\n set {ranking:laps}~e " + record, "ranking:laps", `"new" seems to have a plain score`,
	},
	"only plain scores":     {"zadd ranking:laps 50 a 60 b\n set {ranking:laps}~e " + record, "ranking:laps", "plain score"},
	"all scores would be 0": {"zadd ranking:game 950 a 720 b\n set {ranking:game}~e " + record, "ranking:game", `would become 0`},
	"cleared by format 2":   {packedGame + "\n set ranking:~epoch:{ranking:game} 1", "ranking:game", "~epoch"},
	"board or window":       {"zadd ranking:{t}g~d:2026-12-25 1 a @", "ranking:{t}g~d:2026-12-25", "may be of format 2"},
	"tie of format 2":       {packedGame + "\n hset ranking:~numbers:{ranking:game} a 1", "ranking:game", "~numbers"},
	"operation of format 2": {packedGame + "\n set ranking:~once:{ranking:game}:hash 1", "ranking:game", "~once"},
	"TTL of format 2":       {packedGame + " @\n pexpireat ranking:game 4102444900000", "ranking:game", "TTL was renewed"},
	"wrong order":           {"zadd ranking:golf 5420 z\n set {ranking:golf}~e " + record, "ranking:golf", "-lowest-first"},
	"two tie rules":         {packedGame + "\n zadd {ranking:game}~r 1 1", "ranking:game", "both Dense"},
	"dense, rebuilt": {
		"zadd ranking:g 1 a\n zadd {ranking:g}~r 1 1\n zadd ranking:~scores:{ranking:g} 1 1", "ranking:g", "~scores",
	},
	"dense, removed": {"zadd ranking:g 1 a\n zadd {ranking:g}~r 1 1 2 2", "ranking:g", "does not match"},
	"dense, changed": {"zadd ranking:g 1 a 2 b 4 c\n zadd {ranking:g}~r 1 1 2 2 3 3", "ranking:g", "does not match"},
	"window": {
		"zadd {ranking:g}~m:2026-12 1 a @\n zadd {ranking:g}~m:2026-12~r 1 1 @\n zadd ranking:~monthly:{ranking:g}:2026-12 1 b @",
		"{ranking:g}~m:2026-12", "~monthly",
	},
	"another shard": {
		"set {ranking:g}~n 2\n zadd ranking:g~s{3} 1 a\n zadd ranking:~shard:2:{0}:g 1 b", "ranking:g", "both formats",
	},
	"another shard count": {"set {ranking:g}~n 2\n zadd ranking:g~s{3} 1 a\n set ranking:~shards:{ranking:g} 4", "ranking:g", "~shards"},
	"no shard count":      {"zadd ranking:g~s{3} 1 a", "ranking:g", "no shard count"},
	"refused board name":  {"zadd ranking:~G 1 a", "ranking:~G", "begins with ~"},
	"refused lock name":   {"set {lock:~X}~f 1 @", "{lock:~X}~f", "begins with ~"},
	"fence":               {"set {lock:x}~f 1 @\n set lock:~fence:{lock:x} 2 @", "{lock:x}~f", "~fence"},
	"equal count": {
		"set ratelimit:u:2026-12-25T06/6h 1 @\n set ratelimit:u:2026-12-25T06/6h0m0s 1 @", "ratelimit:u:2026-12-25T06/6h", "exists",
	},
	"bucket and sliding window": {"set ratelimit:u~b 1800000000000000 @\n zadd ratelimit:u 1 1 @", "ratelimit:u~b", "exists"},
	"bucket and counter": {
		"set ratelimit:u~b 1800000000000000 @\n set ratelimit:u~c 1800000000000+1+0 @", "ratelimit:u~b", "same target",
	},
	"buckets of a new limiter": {
		"set ratelimit:x:a~b 1800000000000000 @\n set ratelimit:x:b~b 1800000000000000 @\n set ratelimit:x:c 1800000000000000 @",
		"ratelimit:x:a~b", `like "ratelimit:x:c"`,
	},
	"bucket among new limits": {
		"set ratelimit:x:a~b 1800000000000000 @\n hset ratelimit:y:a~m day b1800000000000000+0 @", "ratelimit:x:a~b", "may be of format 2",
	},
	"rules of both formats": {"hset ratelimit:u~m a 1800000000000000 b b1800000000000000+0 @", "ratelimit:u~m", "some of its fields"},
}

// bystanders are the same in both formats, belong to format 2, or have another prefix.
const bystanders data = `
	zadd ranking:plain 1 a
	zadd ranking:{t}g 1 a
	zadd ranking:{t}g~r 1 a
	zadd ranking:{t}g~d:2026-12-25 1 a
	zadd ranking:{t}g~m:2026-12 1 a @
	zadd ranking:~scores:ranking:{t}g~m:2026-12 1 1 @
	zadd ranking:g~d:2026-12-25 1 a @
	hset {rab?:g}~o0 op x @
	set lab:u~b 1800000000000000 @
	set ratelimit:u:2026-12-25T01:15 7 @
	set ratelimit:u:2026-12-25T01:15:30/1m30s 7 @
	set ratelimit:u:2026-12-25T01:15/15m 1800000000000000 @
	set ratelimit:u~b~b 1800000000000000 @
	set ratelimit:u~b 1800000000000000+7+0 @
	set ratelimit:u~c 1800000000000000+7+0 @
	hset ratelimit:u~m a b1800000000000000+0 b 1800000000000000+7+0 @
	zadd lock:foreign 1 robert
	hset session:ABCDEFGHIJKLMNOPQRST _v 1 _c 1+2+3+4 @
	hset session:admin:ABCDEFGHIJKLMNOPQRST _v 1 _c 1 @
	zadd session:user:42 1 ABCDEFGHIJKLMNOPQRST @`
