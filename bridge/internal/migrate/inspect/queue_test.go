package inspect

import (
	"errors"
	"testing"
	"testing/synctest"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestQueue_FailsEveryInspectionWhenPluginStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := NewQueue()
		go queue.Dequeue(t.Context(), nil) // The worker never reports a result.
		synctest.Wait()

		errs := make(chan error)
		for range maxQueuedInspections + 1 {
			go func() {
				_, err := queue.Run(t.Context(), &clouddriverv1.Inspection{})
				errs <- err
			}()
		}
		for _, name := range []string{"excess", "dequeued"} {
			if err := <-errs; err == nil || errors.Is(err, ErrNoPlugin) {
				t.Errorf("the %s inspection: got %v, want its own error", name, err)
			}
		}
		for range maxQueuedInspections - 1 {
			if err := <-errs; !errors.Is(err, ErrNoPlugin) {
				t.Errorf("a queued inspection: got %v, want ErrNoPlugin", err)
			}
		}
	})
}
