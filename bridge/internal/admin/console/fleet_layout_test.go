package console_test

import "testing"

func TestFleetPage_LongVersionDoesNotWrapOtherCells(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.connectAgent("agent", "v1.5.0-dev.20270101212733-g183abd1e3614", nil, "prod")
	b := f.startBrowser(f.adminToken())
	b.awaitText("#agents", "g183abd1e3614")
	b.awaitText("#bridges", "started")

	// The name and the version of a test's bridge differ from those of a development build.
	wrapped := evaluate[[]string](b, `(() => {
		const name = document.querySelector("#bridges tbody th").firstChild;
		name.data = "bridge-0";
		document.querySelector("#bridges small").textContent = "v1.5.0-dev.20270101212733-g183abd1e3614";
		return [name, document.querySelector("#agents .num a").firstChild].filter((text) => {
			const range = document.createRange();
			range.selectNodeContents(text);
			return range.getClientRects().length !== 1;
		}).map((text) => text.data);
	})()`)
	if len(wrapped) > 0 {
		t.Errorf("these texts are not on one line: %q", wrapped)
	}
}
