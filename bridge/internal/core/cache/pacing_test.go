package cache

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestWriter_DelaysOnlySmallBacklogsOfManyAccounts(t *testing.T) {
	for name, c := range map[string]struct {
		accounts, backlogBytes int
		idle, want             time.Duration
	}{
		"few accounts":       {accounts: 9},
		"some accounts":      {accounts: 10, want: batchInterval},
		"fleet":              {accounts: 1000, want: batchInterval},
		"large backlog":      {accounts: 1000, backlogBytes: 1 << 19},
		"after a quiet time": {accounts: 1000, idle: time.Second},
	} {
		w, now := New(Options{}), time.Unix(1000, 0)
		for n := range 1000 {
			w.pacer.recordTransaction(now, []*writeTask{{account: strconv.Itoa(n % c.accounts)}})
		}
		now = now.Add(activityPeriod + c.idle)
		w.pacer.recordTransaction(now, []*writeTask{{account: "a"}})
		w.queue.add(&writeTask{account: "b", sizeBytes: c.backlogBytes})
		if got, later := w.batchDelay(now), w.batchDelay(now.Add(c.want)); got != c.want || later != 0 {
			t.Errorf("%s: got a delay of %s and then %s, want %s and then none", name, got, later, c.want)
		}
	}
}

func TestPacer_SharesTransactionsBetweenSparseChanges(t *testing.T) {
	const seconds, maxPerSecond = 60, 4
	for _, rate := range []int{20, 100, 200} {
		var p pacer
		var pending []*writeTask
		transactions := 0
		for n := range seconds * rate {
			now := time.Unix(1000, 0).Add(time.Duration(n) * time.Second / time.Duration(rate))
			pending = append(pending, &writeTask{account: strconv.Itoa(n % 2000)})
			if p.delay(now) == 0 {
				p.recordTransaction(now, pending)
				pending = nil
				transactions++
			}
		}

		// The changes of the first second are not delayed.
		if limit := rate + seconds*maxPerSecond; transactions > limit {
			t.Errorf("%d changes per second took %d transactions, want at most %d", rate, transactions, limit)
		}
	}
}

func TestWriter_EndsDelayForWaitingCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := New(Options{}), time.Now()
		w.pacer.nextStart = began.Add(batchInterval)
		go func() { _ = w.runWorker(t.Context()) }()
		synctest.Wait()
		w.queue.add(&writeTask{account: "a", isBarrier: true, onDone: func(taskResult) {}})
		if err := w.waitForWrites(t.Context(), "a"); err != nil || time.Since(began) > 0 {
			t.Errorf("got %v after %s, want no error and no delay", err, time.Since(began))
		}
	})
}

func TestWriter_DelaysWorkerAfterAnotherWorkersTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Options{})
		began := time.Now()
		w.pacer = pacer{periodStart: began, previousCount: minPacedAccounts, nextStart: began.Add(batchInterval)}
		time.AfterFunc(batchInterval/2, func() { w.pacer.recordTransaction(time.Now(), nil) })

		for isReady := false; !isReady; {
			isReady = w.awaitBatch(t.Context())
		}

		if got, want := time.Since(began), batchInterval*3/2; got != want {
			t.Errorf("the worker waited for %s, want %s", got, want)
		}
	})
}
