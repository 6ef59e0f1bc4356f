package console_test

import (
	"context"
	"errors"
	"time"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/chromedp"
)

// clickLive clicks an element of a page that updates itself. An update can replace the element after it was found. The
// browser then rejects the request before it sends the click, so clickLive finds the element again.
func clickLive[S chromedp.Selectable](b *browser, selector S) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b, time.Minute)
	defer cancel()
	for {
		err := chromedp.Do(ctx, chromedp.Click(selector))
		if err == nil {
			return
		}
		if _, isRejected := errors.AsType[*cdproto.Error](err); !isRejected || ctx.Err() != nil {
			b.fail(err)
		}
	}
}
