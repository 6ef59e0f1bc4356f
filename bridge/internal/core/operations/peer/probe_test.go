package peer_test

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// fakeDirectory lists the bridge "there", with a clock that the test advances.
type fakeDirectory struct {
	peer.Directory

	now     time.Time
	bridges []store.Bridge
	agents  []store.Agent
}

func (d *fakeDirectory) RefreshedAt() time.Time            { return d.now }
func (d *fakeDirectory) RegisteredBridges() []store.Bridge { return slices.Clone(d.bridges) }
func (d *fakeDirectory) OtherBridges() []store.Bridge      { return d.bridges }

// LocalSessions returns one session for every account. RemoteSessions returns one on each bridge.
func (d *fakeDirectory) LocalSessions(string) []*store.Agent {
	return []*store.Agent{{SessionID: "local"}}
}

func (d *fakeDirectory) RemoteSessions(string) (sessions []*store.Agent) {
	for _, b := range d.bridges {
		sessions = append(sessions, &store.Agent{BridgeName: b.Name, BridgeAddress: b.Address})
	}
	return sessions
}

func (d *fakeDirectory) SessionCounts() map[string]int {
	counts := map[string]int{}
	for _, a := range d.agents {
		counts[a.BridgeName]++
	}
	return counts
}

// prober is the bridge "here".
type prober struct {
	*peer.Client
	*fakeDirectory
}

func newProber(authority *identity.Authority, address string) prober {
	d := &fakeDirectory{now: time.Now(), bridges: []store.Bridge{{Name: "there", Address: address}},
		agents: []store.Agent{{BridgeName: "there"}}}
	return prober{peer.NewClient(peer.Options{Directory: d, BridgeName: "here", PeerName: identity.PeerName,
		Log:       slog.New(slog.DiscardHandler),
		TLSConfig: func(other string) *tls.Config { return authority.PeerClientConfig("here", other) }}), d}
}

// probe runs some rounds, five seconds apart, and returns the problems.
func (p prober) probe(t *testing.T, rounds int) []problem.Finding {
	for range rounds {
		p.now = p.now.Add(5 * time.Second)
		p.ProbeAll(t.Context(), p.now)
	}
	return p.Problems()
}

func servePeer(t *testing.T, config *tls.Config, service peerv1.PeerServiceServer) (address string) {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	peerv1.RegisterPeerServiceServer(server, service)
	if inspections, ok := service.(peerv1.InspectionServiceServer); ok {
		peerv1.RegisterInspectionServiceServer(server, inspections)
	}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// A team sees a problem only if it can see all of the problem's accounts.
func TestProbe_NeverSendsPartialAccountList(t *testing.T) {
	accounts := problem.NewAccountList(slices.Repeat([]string{"a"}, 20_000)...)
	server := peer.NewServer(nil, nil, nil, nil, nil, func() []problem.Finding {
		return slices.Repeat([]problem.Finding{{Accounts: accounts}}, 2)
	})
	response, err := server.Probe(t.Context(), nil)
	must.NoError(t, err)
	if first, second := response.GetProblems()[0], response.GetProblems()[1]; len(first.GetAccounts()) != 20_000 ||
		len(second.GetAccounts()) != 0 {
		t.Errorf("got %d and %d accounts, want all and none", len(first.GetAccounts()), len(second.GetAccounts()))
	}
}

func TestProbe_ReportsOnlyLastingFailuresOfLiveBridges(t *testing.T) {
	t.Parallel()
	database := storetest.Start(t)
	newAuthority := func() *identity.Authority {
		authority, err := identity.LoadOrCreateAuthority(t.Context(), database.NewDatabase(t).Open(t), newKey(t))
		must.NoError(t, err)
		return authority
	}
	ca := newAuthority()
	serve := func(ca *identity.Authority, name string, problems ...problem.Finding) string {
		return servePeer(t, ca.PeerServerConfig(name),
			peer.NewServer(nil, nil, nil, nil, nil, func() []problem.Finding { return problems }))
	}
	blocked := faultnet.Start(t, serve(ca, "there"))
	blocked.SetFaults(faultnet.Faults{Cut: true})

	for name, test := range map[string]struct {
		address   string
		code      reasoncode.Code
		text, fix string
	}{
		"blocked":        {blocked.Address(), reasoncode.Unreachable, blocked.Address(), "NetworkPolicy"},
		"itself":         {serve(ca, "here"), reasoncode.Mismatch, `"here" responds`, "peers.advertise"},
		"another bridge": {serve(ca, "beyond"), reasoncode.Mismatch, `"beyond" responds`, "peers.advertise"},
		"another CA":     {serve(newAuthority(), "there"), reasoncode.TLSFailed, "unknown authority", "Istio"},
		"bad address":    {malformedAddress, reasoncode.Unreachable, malformedAddress, "peers.advertise"},
		"no address":     {"", reasoncode.Missing, "no peer address", "peers.address"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProber(ca, test.address)
			if got := p.probe(t, 3); got != nil {
				t.Errorf("during the grace period: %v", got)
			}
			if got := p.probe(t, 1); len(got) != 1 || got[0].Level != problem.Fault || got[0].Code != test.code ||
				!strings.Contains(got[0].Text, test.text) || !strings.Contains(got[0].Fix, test.fix) {
				t.Errorf("got %v, want %v", got, test)
			}
			if got := p.RemoteProblems(); len(got) > 0 {
				t.Errorf("a bridge that did not respond has an entry: %v", got)
			}
			if p.bridges = nil; p.Problems() != nil {
				t.Error("a bridge that has stopped is still reported")
			}
		})
	}
	for name, change := range map[string]func(p prober){
		"killed":                   func(p prober) { p.bridges[0].HeartbeatAgeMillis += 5000 },
		"restarting":               func(p prober) { p.bridges[0].StartedAt++ },
		"no address and no agents": func(p prober) { p.bridges[0].Address, p.agents = "", nil },
	} {
		p := newProber(ca, blocked.Address())
		for range 5 {
			change(p)
			if got := p.probe(t, 1); got != nil {
				t.Errorf("%s: %v", name, got)
			}
		}
	}
	finding := problem.Finding{Check: "c", Level: problem.Warning, Code: reasoncode.Expiring, Text: "t", Fix: "f"}
	for address, want := range map[string]map[string][]problem.Finding{
		serve(ca, "there"): {"there": {}}, serve(ca, "there", finding): {"there": {finding}},
	} {
		p := newProber(ca, address)
		if got := p.probe(t, 6); got != nil || !reflect.DeepEqual(p.RemoteProblems(), want) {
			t.Errorf("got %v and %v, want only %v", got, p.RemoteProblems(), want)
		}
	}
	stopping := newProber(ca, serve(ca, "there", finding))
	stopping.probe(t, 1)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	stopping.ProbeAll(canceled, stopping.now)
	if got := stopping.RemoteProblems(); len(got["there"]) != 1 {
		t.Errorf("a canceled probe replaced the last result with %v", got)
	}

	p := newProber(ca, blocked.Address())
	p.agents = nil
	if got := p.probe(t, 4); len(got) != 1 || got[0].Level != problem.Warning {
		t.Errorf("without agents: %v", got)
	}
	blocked.SetFaults(faultnet.Faults{})
	if got := p.probe(t, 1); got != nil {
		t.Errorf("after the fix: %v", got)
	}
}

func TestProbe_ReportsSilentBridgeWhileItsPodExists(t *testing.T) {
	t.Parallel()
	ca, err := identity.LoadOrCreateAuthority(t.Context(), storetest.Migrated(t).Open(t), newKey(t))
	must.NoError(t, err)
	// The kernel accepts connections for a stopped process.
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	defer listener.Close()
	hung, exited := listener.Addr().String(), unreachable.Address(t)
	fallSilent := func(p prober) { p.bridges[0].HeartbeatAgeMillis = store.BridgeHeartbeatTimeout.Milliseconds() }

	for want, address := range map[string]string{"has stopped responding": hung, "is not running": exited} {
		p := newProber(ca, address)
		p.probe(t, 1)
		fallSilent(p)
		if got := p.probe(t, 1); len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %v, want %q", got, want)
		}
		p.bridges[0].StartedAt++
		if got := p.Problems(); got != nil {
			t.Errorf("after a restart: %v", got)
		}
	}

	p := newProber(ca, exited)
	fallSilent(p)
	if got := p.probe(t, 1); got != nil {
		t.Errorf("a bridge that died before this one started: %v", got)
	}

	p = newProber(ca, servePeer(t, ca.PeerServerConfig("beyond"), peerv1.UnimplementedPeerServiceServer{}))
	p.probe(t, 1)
	fallSilent(p)
	if got := p.probe(t, 1); got != nil {
		t.Errorf("another pod has the address: %v", got)
	}

	p = newProber(ca, malformedAddress)
	p.probe(t, 1)
	fallSilent(p)
	if got := p.probe(t, 1); got != nil {
		t.Errorf("no pod has the address: %v", got)
	}
	p.bridges[0].Address = exited
	if got := p.probe(t, 1); got != nil {
		t.Errorf("a new pod has the address of a bridge that is gone: %v", got)
	}

	finding := problem.Finding{Check: "database-reachable", Level: problem.Fault, Code: reasoncode.Unreachable}
	p = newProber(ca, servePeer(t, ca.PeerServerConfig("there"),
		peer.NewServer(nil, nil, nil, nil, nil, func() []problem.Finding { return []problem.Finding{finding} })))
	p.probe(t, 1)
	fallSilent(p)
	if got := p.probe(t, 1); got != nil || !slices.Contains(p.RemoteProblems()["there"], finding) {
		t.Errorf("a bridge without its database: got %v and %v", got, p.RemoteProblems())
	}
}
