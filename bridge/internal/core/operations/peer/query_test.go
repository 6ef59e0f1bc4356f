package peer_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// emptyServer is a fake bridge that supports no query.
type emptyServer struct {
	peerv1.UnimplementedPeerServiceServer
}

// Relay reads the request before it fails, so that the error arrives in place of the confirmation.
func (s emptyServer) Relay(stream peerv1.PeerService_RelayServer) error {
	if _, err := stream.Recv(); err != nil {
		return err
	}
	return s.UnimplementedPeerServiceServer.Relay(stream)
}

type serverWithPlugin struct {
	*peer.Server
	*inspect.PeerServer
}

// fleet has a bridge for each way in which a query can end. The queue belongs to the bridge "caching".
type fleet struct {
	authority *identity.Authority
	addresses map[string]string
	queue     *inspect.Queue
}

// unreachableBridges names the bridges of a fleet that no query reaches.
var unreachableBridges = []string{"down", "malformed", "unlisted"}

func newFleet(t *testing.T) fleet {
	ca, err := identity.LoadOrCreateAuthority(t.Context(), storetest.Migrated(t).Open(t), newKey(t))
	must.NoError(t, err)
	serve := func(name string, queue *inspect.Queue, result *adminv1.ResyncAccountResponse, err error) string {
		kinds := func(account string) (live, pending []string) {
			if result == nil || account == "uncached" {
				return nil, nil
			}
			return []string{"pod"}, nil
		}
		resync := func(context.Context, string, string) (*adminv1.ResyncAccountResponse, error) { return result, err }
		polls := func() *peerv1.PollsResponse { return &peerv1.PollsResponse{} }
		server := peer.NewServer(nil, directory.New(directory.Options{}), kinds, resync, polls, nil)
		return servePeer(t, ca.PeerServerConfig(name), serverWithPlugin{server, &inspect.PeerServer{Queue: queue}})
	}
	queue := inspect.NewQueue()
	return fleet{ca, map[string]string{
		"caching":   serve("caching", queue, &adminv1.ResyncAccountResponse{Listed: true}, nil),
		"idle":      serve("idle", inspect.NewQueue(), nil, nil),
		"failing":   serve("failing", inspect.NewQueue(), nil, errors.New("caching is paused")),
		"empty":     servePeer(t, ca.PeerServerConfig("empty"), emptyServer{}),
		"down":      unreachable.Address(t),
		"malformed": malformedAddress,
		"unlisted":  "",
	}, queue}
}

// clientOf returns a client whose directory lists the named bridges in order.
func (f fleet) clientOf(names ...string) *peer.Client {
	p := newProber(f.authority, "")
	p.bridges = nil
	for _, name := range names {
		p.bridges = append(p.bridges, store.Bridge{Name: name, Address: f.addresses[name]})
	}
	return p.Client
}

func (f fleet) inspectionClientOf(names ...string) *inspect.PeerClient {
	var bridges []store.Bridge
	for _, name := range names {
		bridges = append(bridges, store.Bridge{Name: name, Address: f.addresses[name]})
	}
	return &inspect.PeerClient{OtherBridges: func() []store.Bridge { return bridges },
		Connect: f.clientOf(names...).Connect, Log: slog.New(slog.DiscardHandler)}
}

func TestClient_QueriesOtherBridges(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	for name, run := range map[string]func(*testing.T, fleet){
		"resync succeeds only on the bridge that caches the account": testResync,
		"write version is unknown unless every bridge counts":        testUnknownWriteVersion,
		"unreachable bridge keeps its last known sessions":           testLastKnownSessions,
		"relay that is not confirmed gets no operations":             testUnconfirmedRelay,
		"inspection runs on the first bridge with a plugin":          testInspection,
		"polls name the bridges that did not respond":                testPolls,
		"kinds cover the cached accounts of reachable bridges":       testKinds,
	} {
		t.Run(name, func(t *testing.T) { run(t, f) })
	}
}

func testResync(t *testing.T, f fleet) {
	client := f.clientOf("down", "malformed", "unlisted", "empty", "idle", "failing", "caching")
	for selected, want := range map[string]struct {
		isResynced bool
		err        string
	}{
		"down malformed unlisted old idle caching": {true, "<nil>"},
		"idle":            {false, "<nil>"},
		"failing caching": {false, "caching is paused"},
		"down":            {false, "through bridge down"},
		"malformed":       {false, "through bridge malformed"},
		"unlisted":        {false, "no address"},
	} {
		result, err := client.Resync(t.Context(), strings.Fields(selected), "a", "")
		if result.GetListed() != want.isResynced || !strings.Contains(fmt.Sprint(err), want.err) {
			t.Errorf("bridges %s: got %v, %v, want %+v", selected, result, err, want)
		}
	}
}

// A version without the writes of one bridge would keep an outdated read valid.
func testUnknownWriteVersion(t *testing.T, f fleet) {
	for _, name := range []string{"idle", "down", "malformed"} {
		if version, err := f.clientOf(name).WriteVersion(t.Context(), "a"); err == nil {
			t.Errorf("bridge %s: got the version %q", name, version)
		}
	}
}

func testLastKnownSessions(t *testing.T, f fleet) {
	for _, name := range unreachableBridges {
		if got := f.clientOf(name).QueryPeers(t.Context(), "a"); len(got) != 1 || got[0].BridgeName != name {
			t.Errorf("bridge %s: got the sessions %v", name, got)
		}
	}
}

// The clients have no router, so the registration of a relay would panic.
func testUnconfirmedRelay(t *testing.T, f fleet) {
	for _, name := range []string{"empty", "down", "malformed"} {
		session := store.Agent{SessionID: "s", BridgeName: name, BridgeAddress: f.addresses[name]}
		if f.clientOf(name).ForwardFrames(t.Context(), session) == nil {
			t.Errorf("bridge %s: got no error", name)
		}
	}
}

func testInspection(t *testing.T, f fleet) {
	inspection := &clouddriverv1.Inspection{TimeoutMs: uint32(waitTimeout.Milliseconds())}
	for _, name := range append([]string{"idle", "empty"}, unreachableBridges...) {
		_, err := f.inspectionClientOf(name).RunInspection(t.Context(), inspection)
		if !errors.Is(err, inspect.ErrNoPlugin) ||
			strings.Contains(err.Error(), "unreachable") != slices.Contains(unreachableBridges, name) {
			t.Errorf("bridge %s: got %v", name, err)
		}
	}

	client := f.inspectionClientOf("down", "malformed", "unlisted", "empty", "idle", "caching")
	runInBackground(t, func(ctx context.Context) error {
		id := f.queue.Dequeue(ctx, nil).GetId()
		client.CompleteInspection(ctx, &clouddriverv1.InspectionResult{Id: id, ExitCode: 7})
		return nil
	})
	must.Eventually(t, waitTimeout, "the plugin has run the inspection", func() bool {
		result, err := client.RunInspection(t.Context(), inspection)
		return err == nil && result.GetExitCode() == 7
	})
}

// testPolls and testKinds retry, because a loaded machine can miss the timeout of these queries.
func testPolls(t *testing.T, f fleet) {
	client := f.clientOf("caching", "down", "malformed", "unlisted")
	must.Eventually(t, waitTimeout, "one bridge has a report, and the others are unreachable", func() bool {
		reports, missing := client.Polls(t.Context())
		return len(reports) == 1 && slices.Equal(missing, unreachableBridges)
	})
}

func testKinds(t *testing.T, f fleet) {
	client := f.clientOf("down", "malformed", "unlisted", "empty", "idle", "caching")
	var cached []string
	for i := range 250 { // These take several requests.
		cached = append(cached, fmt.Sprint("account-", i))
	}
	must.Eventually(t, waitTimeout, "each cached account is reported once", func() bool {
		var got []string
		client.Kinds(t.Context(), append([]string{"uncached"}, cached...), func(account string, _, _ []string) {
			got = append(got, account)
		})
		return slices.Equal(got, cached)
	})
}
