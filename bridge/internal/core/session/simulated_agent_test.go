package session_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// simulatedAgent runs the real agent state machine and inventory for one account, with a map in place of a cluster. It
// reconnects automatically.
type simulatedAgent struct {
	w       *fixture
	account string
	// bridge is where the agent connects next. The agent does not reconnect while bridge is nil.
	bridge atomic.Pointer[fixture]
	// hasCachePolicy is set when a real agent would start its watches.
	hasCachePolicy   atomic.Bool
	relistsToCatchUp atomic.Bool

	mu        sync.Mutex
	machine   *link.Agent
	inventory *cats.Inventory
	objects   map[cats.Key]map[string]any
	changed   chan struct{} // Closed and replaced on each step.
	actions   []link.Action
	rejection string
	epoch     uint64 // The epoch of the last attach.
}

// watchedKinds are the kinds that a simulatedAgent watches.
var watchedKinds = []cats.Type{"deployment", "replicaSet", "pod", "service"}

// newSimulatedAgent starts an agent for an account. Kinds that are not in live must be enabled later with markLive.
func newSimulatedAgent(w *fixture, account string, live ...cats.Type) *simulatedAgent {
	w.t.Helper()
	m := &simulatedAgent{w: w, account: account, inventory: cats.NewInventory(account, cats.Options{}),
		objects: map[cats.Key]map[string]any{}, changed: make(chan struct{})}
	m.bridge.Store(w)
	var err error
	m.machine, err = link.NewAgent(link.AgentConfig{Agent: &linkv1.Agent{Instance: "mirror of " + account,
		Name: account},
		Format: cats.Format, CatchesUp: true, Rand: rand.New(rand.NewPCG(1, 2))})
	if err != nil {
		w.t.Fatal(err)
	}
	m.machine.SetAccounts(time.Now(), []link.Served{
		{Account: &linkv1.Account{Name: account}, Records: catslink.Records{Inventory: m.inventory}},
	}, nil)
	m.step(func(time.Time) {
		m.machine.Watches(account, []string{"applications", "clusters", "deployment", "replicaSet", "pod", "service"})
	})
	for _, t := range live {
		m.markLive(t)
	}
	w.run(m.run)
	return m
}

func (m *simulatedAgent) markLive(types ...cats.Type) {
	m.step(func(now time.Time) {
		for _, t := range types {
			m.machine.Live(now, m.account, string(t))
		}
	})
}

// allKinds returns the watched kinds and the types that are derived from them.
func allKinds() []cats.Type {
	return append([]cats.Type{cats.Applications, cats.Clusters}, watchedKinds...)
}

// put adds or updates resources as a watch would.
func (m *simulatedAgent) put(objects ...map[string]any) {
	m.w.t.Helper()
	for _, o := range objects {
		m.step(func(time.Time) {
			changes, err := m.inventory.Put(o)
			if err != nil {
				m.w.t.Error(err)
			}
			for _, c := range changes {
				if c.Kind == cats.PutRow && c.Body != nil && c.Key.Type != cats.Applications &&
					c.Key.Type != cats.Clusters {
					m.objects[c.Key] = o
				}
			}
			m.machine.Put(m.account, catslink.ChangesToProto(changes))
		})
	}
}

func (m *simulatedAgent) remove(key cats.Key) {
	m.step(func(time.Time) {
		delete(m.objects, key)
		m.machine.Put(m.account, catslink.ChangesToProto(m.inventory.Delete(key)))
	})
}

// step calls f under the lock, collects the state machine's actions and wakes all waiters.
func (m *simulatedAgent) step(f func(now time.Time)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(time.Now())
	for a := m.machine.NextAction(); a != nil; a = m.machine.NextAction() {
		m.actions = append(m.actions, a)
	}
	close(m.changed)
	m.changed = make(chan struct{})
}

// run keeps the agent connected.
func (m *simulatedAgent) run(ctx context.Context) error {
	for ctx.Err() == nil {
		m.connect(ctx)
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return nil
}

// connect runs one session until its streams end.
func (m *simulatedAgent) connect(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	bridge := m.bridge.Load()
	if bridge == nil {
		return
	}
	client := agentv1.NewAgentServiceClient(bridge.conn)
	stream, err := client.Session(metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+m.w.token))
	if err != nil {
		return
	}
	m.step(func(now time.Time) { m.machine.Connected(now) })
	defer m.step(func(now time.Time) { m.machine.Lost(now, "the stream ended") })
	pumpStream(ctx, cancel, &wg, m, m.machine.NextSession, m.machine.ReceivedSession, stream.Send, stream.Recv)
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for ctx.Err() == nil {
		for _, action := range m.takeActions() {
			switch act := action.(type) {
			case link.OpenStreams:
				streamCtx := metadata.AppendToOutgoingContext(ctx, "fairlead-session", act.Secret)
				inventory, err := client.Inventory(streamCtx)
				if err != nil {
					return
				}
				operations, err := client.Operations(streamCtx)
				if err != nil {
					return
				}
				pumpStream(ctx, cancel, &wg, m, m.machine.NextInventory, m.machine.ReceivedInventory, inventory.Send,
					inventory.Recv)
				pumpStream(ctx, cancel, &wg, m, m.machine.NextOperation, m.machine.ReceivedOperation, operations.Send,
					operations.Recv)
			case link.CacheBy:
				m.hasCachePolicy.Store(true)
			case link.Fetch:
				m.fetch(act)
			case link.CatchUp:
				m.catchUp(act)
			case link.StartRelist:
				m.step(func(now time.Time) {
					m.machine.Relisted(now, &linkv1.Relisted{Account: act.Request.GetAccount(),
						Id: act.Request.GetId()})
				})
			case link.Disconnect:
				return
			case link.Note:
				m.applyNote(act)
			}
		}
		select {
		case <-m.wakeChannel():
		case <-ticker.C:
			m.step(func(now time.Time) { m.machine.Tick(now) })
		case <-ctx.Done():
		}
	}
}

func (m *simulatedAgent) applyNote(n link.Note) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch n.What {
	case link.NoteRefused:
		m.rejection = n.Reason
	case link.NoteAccepted:
		m.rejection = ""
	case link.NoteAttached, link.NoteContinued:
		m.epoch = n.Epoch
	}
}

func (m *simulatedAgent) lastEpoch() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.epoch
}

func (m *simulatedAgent) rejectionReason() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rejection
}

func (m *simulatedAgent) takeActions() []link.Action {
	m.mu.Lock()
	defer m.mu.Unlock()
	actions := m.actions
	m.actions = nil
	return actions
}

func (m *simulatedAgent) wakeChannel() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.actions) > 0 {
		now := make(chan struct{})
		close(now)
		return now
	}
	return m.changed
}

// fetch resends the resources whose rows are missing from the tables.
func (m *simulatedAgent) fetch(act link.Fetch) {
	m.step(func(now time.Time) {
		for _, path := range act.Keys {
			key, err := cats.PathKey(cats.Type(act.Type), path)
			if err != nil {
				m.w.t.Error(err)
			}
			if o := m.objects[key]; o != nil {
				changes, err := m.inventory.Render(o)
				if err != nil {
					m.w.t.Error(err)
				}
				m.machine.Put(m.account, catslink.ChangesToProto(changes))
			}
		}
		m.machine.FetchDone(now, act.Account, act.Type)
	})
}

// catchUp confirms the records, which are always up to date. A real agent may list the kind again first.
func (m *simulatedAgent) catchUp(act link.CatchUp) {
	if m.relistsToCatchUp.Load() {
		m.step(func(time.Time) { m.machine.NotLive(act.Account, act.Type) })
		m.step(func(now time.Time) { m.machine.Live(now, act.Account, act.Type) })
	}
	m.step(func(now time.Time) { m.machine.CaughtUp(now, act.Account, act.Type, act.Since) })
}

// cacheDiff describes the first difference between the tables and the agent's records, including bodies and links. It
// returns "" if they match.
func (m *simulatedAgent) cacheDiff() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range (catslink.Records{Inventory: m.inventory}).Groups() {
		count, xor := (catslink.Records{Inventory: m.inventory}).Digest(g)
		if n, x, err := m.w.cache.Digest(m.w.t.Context(), m.account, g, cache.VerifyAlways); err != nil || n != count ||
			x != xor {
			return fmt.Sprintf("%s→%s: %d items in the tables, %d in the records, %v", g.GetType(), g.GetRelType(), n,
				count, err)
		}
	}
	return ""
}

func (m *simulatedAgent) waitForSync(when string) {
	m.w.t.Helper()
	last := ""
	defer func() {
		if last != "" {
			m.w.t.Log(last)
		}
	}()
	m.w.waitFor("the tables agree "+when, func() bool { last = m.cacheDiff(); return last == "" })
}

// pumpStream sends and receives a stream's frames until the stream ends.
func pumpStream[U, D any](ctx context.Context, cancel context.CancelFunc, wg *sync.WaitGroup, m *simulatedAgent,
	next func() *U, received func(time.Time, *D), send func(*U) error, recv func() (*D, error)) {
	wg.Go(func() {
		defer cancel()
		for {
			frame, err := recv()
			if err != nil {
				return
			}
			m.step(func(now time.Time) { received(now, frame) })
		}
	})
	wg.Go(func() {
		defer cancel()
		for {
			m.mu.Lock()
			frame, changed := next(), m.changed
			m.mu.Unlock()
			if frame != nil {
				if send(frame) != nil {
					return
				}
				continue
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	})
}

// newWorkload returns an application's Deployment, ReplicaSet, Service and pods.
func newWorkload(app string, pods int) (objects []map[string]any) {
	object := func(apiVersion, kind, name, owner, ownerKind string, spec map[string]any) map[string]any {
		meta := map[string]any{"name": name, "namespace": "n", "uid": "uid-" + kind + name,
			"annotations": map[string]any{"moniker.spinnaker.io/application": app,
				"moniker.spinnaker.io/cluster": "deployment " + app},
			"labels": map[string]any{"app": app}}
		if owner != "" {
			meta["ownerReferences"] = []any{map[string]any{"apiVersion": "apps/v1", "kind": ownerKind, "name": owner,
				"uid": "uid-" + ownerKind + owner, "controller": true}}
		}
		return map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": meta, "spec": spec}
	}
	template := map[string]any{"metadata": map[string]any{"labels": map[string]any{"app": app}},
		"spec": map[string]any{"containers": []any{map[string]any{"name": "c", "image": "i:1"}}}}
	objects = append(objects,
		object("apps/v1", "Deployment", app, "", "", map[string]any{"template": template}),
		object("apps/v1", "ReplicaSet", app+"-1", app, "Deployment", map[string]any{"template": template,
			"replicas": int64(pods)}),
		object("v1", "Service", app, "", "", map[string]any{"selector": map[string]any{"app": app}}))
	for i := range pods {
		objects = append(objects, object("v1", "Pod", fmt.Sprintf("%s-1-%d", app, i), app+"-1",
			"ReplicaSet", map[string]any{"nodeName": "node"}))
	}
	return objects
}
