package plugin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitForIdle_ReturnsAfterIdlePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{callTracker: NewCallTracker()}
		call := func(duration time.Duration) {
			handler := s.callTracker.track(http.HandlerFunc(func(http.ResponseWriter,
				*http.Request) {
				time.Sleep(duration)
			}))
			handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
		}
		// A stream of an hour, then commands with pauses shorter than the idle period; two run concurrently.
		go func() {
			call(time.Hour)
			time.Sleep(9 * time.Second)
			go call(30 * time.Second)
			call(time.Minute)
			time.Sleep(9 * time.Second)
			call(time.Second)
		}()
		synctest.Wait()
		start := time.Now()
		s.WaitForIdle(t.Context(), 10*time.Second)
		if want, got := time.Hour+9*time.Second+time.Minute+9*time.Second+time.Second+10*time.Second,
			time.Since(start); got != want {
			t.Errorf("idle after %s, want %s", got, want)
		}
	})
}

func TestWaitForIdle_StopsAtDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{callTracker: NewCallTracker()}
		s.callTracker.beginCall("")
		ctx, cancel := context.WithTimeout(t.Context(), 11*time.Minute)
		defer cancel()
		start := time.Now()
		s.WaitForIdle(ctx, 10*time.Second)
		if got := time.Since(start); got != 11*time.Minute {
			t.Errorf("waited %s", got)
		}
	})
}

func TestActivity_ReportsOnlyRejectionsOfPlugin(t *testing.T) {
	for userAgent, want := range map[string]error{userAgentPrefix + "1.0.0": os.ErrPermission, "curl/8": nil} {
		synctest.Test(t, func(t *testing.T) {
			tracker := NewCallTracker()
			tracker.recordRejection(userAgent, os.ErrPermission)
			time.Sleep(minRejectionPeriod)
			tracker.recordRejection(userAgent, os.ErrPermission)
			if got := tracker.Activity().Rejection; !errors.Is(got, want) {
				t.Errorf("%s: got %v, want %v", userAgent, got, want)
			}
		})
	}
}
