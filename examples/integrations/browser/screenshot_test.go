package browser

import (
	"os"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

// TestScreenshot takes the picture for the README. Run it with `make screenshot`.
func TestScreenshot(t *testing.T) {
	file := os.Getenv("REDISPATTERNS_SCREENSHOT")
	if file == "" {
		t.Skip("REDISPATTERNS_SCREENSHOT does not say where to")
	}
	p := open(t, serve(t), 1440, 900, "light")
	p.click(`[data-server=A] button:last-child`)
	p.click(`[data-server=B] button`)
	p.eventually(`field("last_server") === "B"`)
	p.click(`#arrive`) // no later score may contradict the result of the click
	p.eventually(`text("#arrive") === "Resume scores"`)
	p.holderIsPausedTooLong()
	p.burstAtEdge()
	for !value[bool](p, `$("[data-way=fixed] .most").classList.contains("over")`) {
		p.burstAtEdge() // again, if the machine was late for the edge
	}
	p.click(`#scoring button[value="100"]`)
	p.eventually(`text("#last").includes("aoi +100") && text("#climbed").includes("rank " + $("#around .me b").textContent) &&
		document.getAnimations().length === 0`)
	// During a hand-over, the workers are ahead of the boxes below them.
	p.eventually(`text("#order-by") === "worker " + lanes("holding")[0] && text("#lock-waiters") === String(lanes("waiting").length)`)
	png, err := chromedp.Run(p.ctx, chromedp.FullScreenshot(100))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, png, 0o644))
}
