package fiat

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// replacementAccount is the only account of a fixture that replaces a built-in account.
const replacementAccount = "replacement"

// onboard adds count accounts, one per interval, and returns all accounts.
func (f *fixture) onboard(count int, interval time.Duration) []*linkv1.Account {
	all := []*linkv1.Account{newAccount("initial")}
	for i := range count {
		all = append(all, newAccount(fmt.Sprint(i), "dev"))
		f.set(true, all...)
		time.Sleep(interval)
	}
	return all
}

func TestSyncer_LimitsBusyTimeDuringOnboarding(t *testing.T) {
	for _, duration := range []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute} {
		for _, count := range []int{30, 500} {
			t.Run(fmt.Sprint(duration, " ", count), func(t *testing.T) {
				runFixture(t, []string{"a", "b", "c"}, func(t *testing.T, f *fixture) {
					f.setBehavior(fakeBehavior{syncDuration: duration})
					f.onboard(count, time.Hour/time.Duration(count))
					// Three syncs are free, and up to two follow the last account.
					tenth := int(time.Hour / 10 / duration)
					if got := len(f.finish()); got < tenth || got > tenth+5 {
						t.Errorf("an hour of onboarding caused %d syncs, want %d to %d", got, tenth, tenth+5)
					}
				})
			})
		}
	}
}

func TestSyncer_DoesNotDelaySingleAccount(t *testing.T) {
	runFixture(t, []string{"a"}, func(_ *testing.T, f *fixture) {
		f.setBehavior(fakeBehavior{syncDuration: time.Minute})
		all := f.onboard(100, 10*time.Second)
		f.finish()
		f.set(true, append(all, newAccount("single"))...)
		f.expectSyncs("a 5s", "a 2m5s")
	})
}

func TestSyncer_DoesNotDelayAccountAfterOneStalledSync(t *testing.T) {
	for name, stalled := range map[string]fakeBehavior{
		"success": {syncDuration: 45 * time.Second},
		"failure": {syncDuration: 45 * time.Second, status: http.StatusGatewayTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, []string{"a"}, func(_ *testing.T, f *fixture) {
				usual := fakeBehavior{syncDuration: 3 * time.Second}
				f.setBehavior(usual)
				all := f.onboard(1, 30*time.Second)
				f.setBehavior(stalled)
				time.Sleep(80 * time.Second)
				f.setBehavior(usual)
				f.set(true, append(all, newAccount("next"))...)
				// The second sync stalls. The third waits only for the pause that follows every sync.
				f.expectSyncs("a 5s", "a 1m0s", "a 2m30s", "a 3m3s")
			})
		})
	}
}

func TestSyncer_DoesNotDelayOtherChangesDuringOnboarding(t *testing.T) {
	for name, change := range map[string]func(*fixture, []*linkv1.Account){
		"new permissions": func(f *fixture, all []*linkv1.Account) {
			f.set(true, append(all[1:], newAccount("initial", "ops"), newAccount("new"))...)
		},
		"removal": func(f *fixture, all []*linkv1.Account) { f.set(true, all[1:]...) },
		"replacement": func(f *fixture, all []*linkv1.Account) {
			f.set(true, append(all, newAccount(replacementAccount))...)
		},
		"outdated plugin": func(f *fixture, _ []*linkv1.Account) { f.outdatedPlugins <- struct{}{} },
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, []string{"a"}, func(t *testing.T, f *fixture) {
				f.setBehavior(fakeBehavior{syncDuration: time.Minute})
				change(f, f.onboard(42, 10*time.Second))
				want := []string{"a 5s", "a 2m5s", "a 4m5s", "a 7m5s", "a 9m5s"}
				if got := f.finish(); !slices.Equal(got, want) {
					t.Errorf("got syncs %q, want %q", got, want)
				}
			})
		})
	}
}
