package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSessionOutlivesServer(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	require.Regexp(t, `^HGETALL session:\w+$`, value[string](p, `text("#session-key")`))
	require.Regexp(t, `^TTL 1\d\d\d$`, value[string](p, `text("#session-ttl")`))
	p.eventually(`text("#result") === "Server A: you are tanaka, visit 1." && field("last_server") === "A"`)
	p.eventually(`marked("sessions") === "Stop"`)

	p.click(`[data-server=A] button:last-child`)
	p.eventually(`$("[data-server=A]").classList.contains("down") && marked("sessions") === "Ask B"`)
	p.click(`[data-server=A] button`)
	p.eventually(`text("#result") === "Server A does not respond."`)
	p.picture("server-a-is-down.png")

	p.click(`[data-server=B] button`)
	p.eventually(`text("#result") === "Server B: you are tanaka, visit 2." && field("visits") === "2" && field("last_server") === "B"`)
	p.eventually(`marked("sessions") === "Start"`)

	p.click(`[data-server=A] button:last-child`)
	p.eventually(`!$("[data-server=A]").classList.contains("down")`)
	p.click(`[data-server=A] button`)
	p.eventually(`text("#result") === "Server A: you are tanaka, visit 3."`)

	p.click(`#logout`)
	p.eventually(`text("#result").includes("logged out") && text("#session-key") === "no session"`)
	p.click(`[data-server=B] button`)
	p.eventually(`text("#result").includes("not logged in") && marked("sessions").startsWith("Log in")`)
	p.click(`#login button[value=B]`)
	p.eventually(`text("#result") === "Server B: you are tanaka, visit 1."`)
}

func TestInputIsText(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.fill(`#username`, `<b>x</b>`)
	p.click(`#login button[value=A]`)
	p.eventually(`text("#result").includes("1 to 16 letters or digits")`)
	p.fill(`#player`, `<b>x</b>`)
	p.click(`#scoring button[value="100"]`)
	p.eventually(`!$("#toast").hidden && text("#toast").includes("1 to 16 letters or digits")`)
	require.Zero(t, value[int](p, `document.querySelectorAll("main b b, #result b, #toast b").length`))
}

func TestBurstAtWindowEdge(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.eventually(`/: [1-9]\d* allowed/.test($("[data-way=fixed] canvas").ariaLabel)`) // the page begins by itself
	for !value[bool](p, `text("[data-way=fixed] .most") === "peak: 20 in 10 s"`) {
		p.burstAtEdge() // again, if the machine was late for the edge
	}
	p.picture("edge.png")
	require.True(t, value[bool](p, `$("[data-way=fixed] .most").classList.contains("over")`))
	require.False(t, value[bool](p, `$("[data-way=sliding] .most").classList.contains("over")`))

	p.click(`#reset`)
	p.eventually(`text("[data-way=fixed] .left") === "10 of 10 left"`)
	before := value[string](p, `$("[data-way=fixed] canvas").ariaLabel`)
	p.click(`#hit`)
	p.eventually(fmt.Sprintf(`$("[data-way=fixed] canvas").ariaLabel !== %q`, before))
}

// burstAtEdge sends a burst around the edge of a window, and waits for its end.
func (p *page) burstAtEdge() {
	p.t.Helper()
	p.eventually(`!$("#edge").disabled`)
	before := value[string](p, `$("[data-way=fixed] canvas").ariaLabel`)
	p.click(`#edge`)
	p.eventually(fmt.Sprintf(`!$("#edge").disabled && $("[data-way=fixed] canvas").ariaLabel !== %q`, before))
}

func TestScoresAreRanked(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.click(`#arrive`)
	p.eventually(`text("#arrive") === "Resume scores"`)
	p.fill(`#player`, "zoe")
	p.click(`#scoring button[value="100"]`)
	p.eventually(`text("#around-title") === "Near zoe (17 players)" && row("#around", 5)[1] === "zoe"`)
	p.fill(`#player`, "daiki")
	p.click(`#ties`) // leaves the field
	p.eventually(`text("#around-title") === "Near daiki (17 players)"`)
	for !value[bool](p, `/rank 1[,.]/.test(text("#climbed"))`) {
		score := value[string](p, `$("#around .me").children[2].textContent`)
		p.click(`#scoring button[value="100"]`)
		p.eventually(fmt.Sprintf(`$("#around .me").children[2].textContent !== %q`, score))
	}
	p.eventually(`row("#top", 1).join() === "1,daiki," + row("#top", 1)[2] && $("#top li").classList.contains("me")`)
	require.Equal(t, []string{"1", "daiki"}, value[[]string](p, `row("#around", 1).slice(0, 2)`))
	p.picture("ranking.png")

	p.click(`#arrive`)
	last := value[string](p, `text("#last")`)
	p.eventually(fmt.Sprintf(`text("#last") !== %q`, last))
}

func TestTiesRankAsChosen(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.click(`#arrive`)
	p.eventually(`text("#arrive") === "Resume scores"`)
	p.do(setSelect(`#ties`, "competition"))
	p.eventually(`(() => { const rows = [...$("#top").children].map((_, i) => row("#top", i + 1));
		return rows.every((r, i) => !i || (r[0] === rows[i - 1][0]) === (r[2] === rows[i - 1][2])) })()`)
	last := value[string](p, `text("#last")`)
	p.click(`#scoring button[value="100"]`)
	p.eventually(fmt.Sprintf(`text("#last") !== %q`, last))
	p.do(setSelect(`#ties`, "ordinal"))
	p.eventually(`[...$("#top").children].every((_, i) => row("#top", i + 1)[0] === String(i + 1))`)
}

func TestLateWriteIsRejected(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.holderIsPausedTooLong()
	p.picture("refused.png")
}

// holderIsPausedTooLong pauses a holder until another worker has written. Its late write is refused.
func (p *page) holderIsPausedTooLong() {
	p.t.Helper()
	// If a holder releases the lock before it is paused, the next one is.
	p.eventually(`text("#order-refused") !== "0" || (lanes("paused").length === 0 && lanes("holding").length > 0 && $("#pause").click(), false)`)
}

func TestLeaseOfDeadHolderExpires(t *testing.T) {
	p := open(t, serve(t), 1280, 900, "light")
	p.eventually(`lanes("dead").length > 0 || ($("#kill").click(), false)`)
	dead := value[string](p, `lanes("dead")[0]`)
	p.eventually(`lanes("holding").length === 1 && text("#locks .next").includes("has the lock now")`)
	p.click(fmt.Sprintf(`[data-worker="%s"] button`, dead))
	p.eventually(fmt.Sprintf(`!lanes("dead").includes(%q)`, dead))
}
