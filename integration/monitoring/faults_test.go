package monitoring_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

// maxApplications is the bridge's limit on applications per account.
const maxApplications = 30

// excessApplications is the number of applications above the limit. It exceeds the log rate limit for one message and
// account.
const excessApplications = 40

// fault is a real failure and the alert that it must trigger.
type fault struct {
	// description describes the fault in the test's output.
	description, alert string
	// otherAlerts lists further alerts that the fault may trigger.
	otherAlerts []string
	// inject causes the fault and repair ends it. If repair is nil, the fault is not undone.
	inject, repair func(ctx context.Context)
}

// transientFaults returns the faults that leave the environment unchanged afterward.
func (s *fixture) transientFaults() []fault {
	return []fault{
		{description: "the bridge's certificate expires in a day", alert: "FairleadCertificateExpires",
			inject: func(context.Context) { s.issueCertificate(24 * time.Hour) },
			repair: func(context.Context) { s.issueCertificate(90 * 24 * time.Hour) }},
		{description: "the bridge's certificate file is damaged", alert: "FairleadProblem",
			inject: func(context.Context) {
				must.NoError(s.t, os.WriteFile(filepath.Join(s.tlsDir, "tls.crt"), []byte("damaged"), 0o600))
			},
			repair: func(context.Context) { s.issueCertificate(90 * 24 * time.Hour) }},
		{description: "rows are stored other than they were written, by a trigger in the database",
			alert: "FairleadCacheDiffers", inject: s.startCorruptingRows, repair: s.stopCorruptingRows,
			otherAlerts: []string{"FairleadProblem", "FairleadAccountsUnwell"}},
		{description: "an agent's file is changed and is not YAML", alert: "FairleadAgentConfigRefused",
			inject: func(context.Context) { s.toggleInvalidConfig() },
			repair: func(context.Context) { s.toggleInvalidConfig() }},
		{description: "an agent's file names an account that its token does not cover", alert: "FairleadAccountsRefused",
			inject: func(context.Context) { s.setUnauthorizedAccount(true) },
			repair: func(context.Context) { s.setUnauthorizedAccount(false) }},
		{description: "an account's kubeconfig names an API server that does not answer", alert: "FairleadAccountsUnwell",
			otherAlerts: []string{"FairleadAgentWatchesDown"},
			inject:      func(context.Context) { s.setAPIServer("https://" + unreachable.Address(s.t)) },
			repair:      func(context.Context) { s.setAPIServer("") }},
		{description: "somebody connects with a revoked token (the test plays the agent)", alert: "FairleadAgentsRefused",
			inject: s.connectWithRevokedToken},
		{description: "the network resets the agents' connections again and again", alert: "FairleadAgentsFlapping",
			inject: s.resetConnections, otherAlerts: []string{"FairleadAccountsUnwell"}},
		{description: "an account's rights to watch pods are taken away, and its agent restarts",
			alert: "FairleadAgentWatchesDown", otherAlerts: []string{"FairleadAccountsUnwell"},
			inject: func(ctx context.Context) { s.setPodAccess(ctx, false) },
			repair: func(ctx context.Context) { s.setPodAccess(ctx, true) }},
		{description: "a group leaves out a cluster whose agent is stopped", alert: "FairleadGroupIncomplete",
			inject: s.deployWithAgentStopped,
			repair: func(ctx context.Context) { must.NoError(s.t, s.Start(ctx, "agent", 1)) }},
		// The rollback of the next fault removes the deploy that the cluster missed.
		{description: "nobody syncs the cluster that was left out", alert: "FairleadClustersBehind",
			inject: func(context.Context) {}, otherAlerts: []string{"FairleadOperationsFailing"}},
		{description: "a rollback meets a frozen account", alert: "FairleadRollbackIncomplete",
			inject: s.rollBackDuringFreeze, repair: s.unfreeze,
			// The operations for the stopped agent of the previous fault are still in the window of this alert.
			otherAlerts: []string{"FairleadOperationsFailing"}},
		{description: "the last change failed in most accounts, by rows of the history that the test writes",
			alert: "FairleadGroupsBraked", inject: s.insertFailedOperations, repair: s.resetCircuitBreaker},
		{description: "another session holds the pods' table locked", alert: "FairleadCacheBehind", inject: s.lockPodTable,
			repair: s.unlockPodTable,
			// The lock also blocks Clouddriver's reads and the agents' updates.
			otherAlerts: []string{"FairleadProblem", "FairleadAccountsUnwell"}},
		// This fault must be last. The bridge recounts an account at its limit only every 30 seconds, so it would
		// reject an application that a later fault creates before the next count.
		{description: "an account has more applications than `cache.maximumApplications`", alert: "FairleadItemsRejected",
			inject: s.createExcessApplications, repair: s.deleteExcessApplications},
	}
}

// cumulativeFaults returns the faults that persist, so that each adds to the previous faults.
func (s *fixture) cumulativeFaults() []fault {
	return []fault{
		{description: "an agent of capability 0 connects (the test plays it: no release has it)", alert: "FairleadAgentsTooOld",
			inject: s.connectOutdatedAgent},
		{description: "Vault is killed", alert: "FairleadAgentCredentials",
			inject: func(context.Context) { must.NoError(s.t, kill(s.vault.PID)) }},
		// Five minutes after Vault stops, its account counts as unhealthy: the credentials work but cannot be renewed.
		{description: "Clouddriver, with its plugin, is killed", alert: "FairleadPluginNotCalling",
			otherAlerts: []string{"FairleadAccountsUnwell"},
			inject:      func(ctx context.Context) { must.NoError(s.t, s.Stop(ctx, "clouddriver", 0, true)) }},
		{description: "an agent is killed", alert: "FairleadAccountsWithoutAgent",
			inject: func(ctx context.Context) { must.NoError(s.t, s.Stop(ctx, "agent", 1, true)) }},
		{description: "commands for an account whose agent was killed", alert: "FairleadOperationsFailing",
			inject: func(ctx context.Context) { s.runFailingOperations(ctx, 200) }},
		{description: "the only bridge is killed, as an agent sees it", alert: "FairleadAgentDisconnected",
			otherAlerts: []string{"FairleadNoBridge"},
			inject:      func(ctx context.Context) { must.NoError(s.t, s.Stop(ctx, "bridge", 0, true)) },
			repair:      func(ctx context.Context) { must.NoError(s.t, s.Restart(ctx, "bridge", 0, true)) }},
		{description: "the only bridge is killed", alert: "FairleadNoBridge",
			otherAlerts: []string{"FairleadAgentDisconnected"},
			inject:      func(ctx context.Context) { must.NoError(s.t, s.Stop(ctx, "bridge", 0, true)) },
			repair:      func(ctx context.Context) { must.NoError(s.t, s.Start(ctx, "bridge", 0)) }},
		{description: "the database is stopped", alert: "FairleadBridgeDatabaseDown",
			inject: func(ctx context.Context) { must.NoError(s.t, s.Stop(ctx, "mysql", 0, false)) }},
		{description: "more than 4,096 operations while the database is stopped", alert: "FairleadHistoryDropped",
			inject: func(ctx context.Context) { s.runFailingOperations(ctx, 4600) }},
		{description: "a bridge starts while the database is stopped", alert: "FairleadBridgeNotReady",
			otherAlerts: []string{"FairleadAgentDisconnected"}, inject: s.restartBridge},
	}
}

// expectLostRowRestored deletes a row and waits until the loss is detected and repaired. No alert may fire.
func (s *fixture) expectLostRowRestored(p *prometheus) {
	s.t.Helper()
	ctx, db, agent := must.Context(s.t, waitTimeout), s.database(), s.Clusters[0].Account+"/%"
	mismatches := func() float64 {
		p.scrape()
		result, err := p.query(`sum(fairlead_bridge_comparisons_total{result="differed"})`)
		must.NoError(s.t, err)
		return result[0].F
	}
	before := mismatches()
	result, err := db.ExecContext(ctx, "DELETE FROM cats_v1_service WHERE agent LIKE ? LIMIT 1", agent)
	must.NoError(s.t, err)
	if n, err := result.RowsAffected(); n != 1 || err != nil {
		s.t.Fatalf("%d rows deleted: %v", n, err)
	}
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		if mismatches() <= before {
			return errors.New("nobody noticed")
		}
		var rows int
		if err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_service WHERE agent LIKE ?",
			agent).Scan(&rows); err != nil || rows == 0 {
			return fmt.Errorf("%d rows: %w", rows, err)
		}
		return nil
	}))
	for range 10 {
		p.advance()
	}
	if firing := p.firing(); len(firing) > 0 {
		s.t.Errorf("a row that was deleted by hand and came back makes %v fire", firing)
	}
}

func (s *fixture) startCorruptingRows(ctx context.Context) {
	db := s.database()
	for _, when := range []string{"INSERT", "UPDATE"} {
		_, err := db.ExecContext(ctx, "CREATE TRIGGER falsify_"+strings.ToLower(when)+" BEFORE "+when+
			" ON cats_v1_service FOR EACH ROW SET NEW.body_hash = REPEAT('0', 64)")
		must.NoError(s.t, err)
	}
	// One missing row is enough to trigger a resync of the kind.
	_, err := db.ExecContext(ctx, "DELETE FROM cats_v1_service WHERE agent LIKE ?", s.Clusters[0].Account+"/%")
	must.NoError(s.t, err)
}

func (s *fixture) stopCorruptingRows(ctx context.Context) {
	for _, when := range []string{"insert", "update"} {
		_, err := s.database().ExecContext(ctx, "DROP TRIGGER falsify_"+when)
		must.NoError(s.t, err)
	}

	// Until the rows are correct, the agent can still report the mismatch.
	const query = "SELECT COUNT(*) FROM cats_v1_service WHERE body_hash = REPEAT('0', 64)"
	db := s.database()
	must.Eventually(s.t, waitTimeout, "the rows are repaired", func() bool {
		var corrupted int
		must.NoError(s.t, db.QueryRowContext(s.t.Context(), query).Scan(&corrupted))
		return corrupted == 0
	})
}

func (s *fixture) createExcessApplications(ctx context.Context) {
	services := s.kube().CoreV1().Services(metav1.NamespaceDefault)
	for n := range maxApplications + excessApplications {
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("crowd%d", n)},
			Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}}
		_, err := services.Create(ctx, service, metav1.CreateOptions{})
		must.NoError(s.t, err)
	}
}

func (s *fixture) deleteExcessApplications(ctx context.Context) {
	for n := range maxApplications + excessApplications {
		must.NoError(s.t, s.kube().CoreV1().Services(metav1.NamespaceDefault).Delete(ctx, fmt.Sprintf("crowd%d", n),
			metav1.DeleteOptions{}))
	}
}

// toggleInvalidConfig makes the second agent's configuration file invalid, or restores it.
func (s *fixture) toggleInvalidConfig() {
	file := s.Agents[1].Config
	content, err := os.ReadFile(file)
	must.NoError(s.t, err)
	const garbage = "}{\n"
	text, wasInvalid := strings.CutPrefix(string(content), garbage)
	if !wasInvalid {
		text = garbage + text
	}
	must.NoError(s.t, os.WriteFile(file, []byte(text), 0o600))
}

func (s *fixture) setUnauthorizedAccount(present bool) {
	s.updateAgentConfig(func(config map[string]any) {
		accounts := section(config, "kubernetes")["accounts"].([]any)[:2]
		if present {
			accounts = append(accounts, map[string]any{"name": "stranger",
				"kubeconfigFile": filepath.Join(s.tlsDir, fileAccount)})
		}
		section(config, "kubernetes")["accounts"] = accounts
	})
}

// setAPIServer changes the API server address of the account whose kubeconfig is a file. An empty address restores the
// previous one.
func (s *fixture) setAPIServer(address string) {
	file := filepath.Join(s.tlsDir, fileAccount)
	config, err := clientcmd.LoadFromFile(file)
	must.NoError(s.t, err)
	cluster := config.Clusters[config.Contexts[config.CurrentContext].Cluster]
	if address == "" {
		address = s.savedAPIServer
	}
	s.savedAPIServer, cluster.Server = cluster.Server, address
	content, err := clientcmd.Write(*config)
	must.NoError(s.t, err)
	must.NoError(s.t, os.WriteFile(file+".part", content, 0o600))
	must.NoError(s.t, os.Rename(file+".part", file))
}

func (s *fixture) resetConnections(ctx context.Context) {
	for range 6 {
		before := s.network.Accepted()
		s.network.Reset()
		must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
			if reconnects := s.network.Accepted() - before; reconnects < len(s.Agents) {
				return fmt.Errorf("%d agents have dialled again", reconnects)
			}
			return s.checkConnected(ctx)
		}))
	}
}

// checkConnected returns an error unless the first agent's account and both of the second agent's accounts are
// connected.
func (s *fixture) checkConnected(ctx context.Context) error {
	admin, err := s.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	list, err := admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		return err
	}
	connected := 0
	for _, a := range list.Msg.GetAccounts() {
		if a.GetState() == "connected" {
			connected++
		}
	}
	if want := len(s.Agents) + 1; connected != want {
		return fmt.Errorf("%d of %d accounts are connected", connected, want)
	}
	return nil
}

// setPodAccess gives an account either all permissions or none on pods, and restarts its agent to force a relist.
func (s *fixture) setPodAccess(ctx context.Context, allowed bool) {
	role := "cluster-admin"
	if !allowed {
		role = roleWithoutPods
		s.createRoleWithoutPods(ctx)
	}
	s.bindRole(ctx, vaultAccount, role)
	must.NoError(s.t, s.Restart(ctx, "agent", 1, false))
	must.NoError(s.t, testenv.Wait(ctx, s.checkConnected))
}

// deployWithAgentStopped deploys to a group while the agent of one member is stopped.
func (s *fixture) deployWithAgentStopped(ctx context.Context) {
	must.NoError(s.t, s.Stop(ctx, "agent", 1, false))
	app := s.application("shortlived")
	app.Account = groupName
	_, err := app.Deploy(ctx, app.Manifests(1, "one")...)
	must.NoError(s.t, err)
}

// rollBackDuringFreeze rolls back the group's last deploy while its first member is frozen.
func (s *fixture) rollBackDuringFreeze(ctx context.Context) {
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	_, err = admin.FreezeAccounts(ctx, connect.NewRequest(&adminv1.FreezeAccountsRequest{
		Patterns: []string{s.Clusters[0].Account}, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: "test"}))
	must.NoError(s.t, err)
	_, err = admin.RollBackRollout(ctx, connect.NewRequest(&adminv1.RollBackRolloutRequest{Group: groupName}))
	must.NoError(s.t, err)
}

func (s *fixture) unfreeze(ctx context.Context) {
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	_, err = admin.UnfreezeAccounts(ctx,
		connect.NewRequest(&adminv1.UnfreezeAccountsRequest{Patterns: []string{s.Clusters[0].Account}}))
	must.NoError(s.t, err)
}

// insertFailedOperations records failed writes for more accounts than the environment has.
func (s *fixture) insertFailedOperations(ctx context.Context) {
	for n := range 9 {
		_, err := s.database().ExecContext(ctx, `INSERT INTO fairlead_operation
 (id, account, verb, target, mutation, user, execution, bridge, agent, started, waited_ms, duration_ms, server_ms,
  outcome, reason)
 VALUES (?, ?, 'apply', '', TRUE, '', '', '', '', UNIX_TIMESTAMP() * 1000, 1, 1, 1, 'failed', '')`,
			fmt.Sprintf("failure-%d", n), fmt.Sprintf("shop-%d", n))
		must.NoError(s.t, err)
	}
}

func (s *fixture) resetCircuitBreaker(ctx context.Context) {
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	_, err = admin.ReleaseGroups(ctx, connect.NewRequest(&adminv1.ReleaseGroupsRequest{}))
	must.NoError(s.t, err)
}

func (s *fixture) lockPodTable(ctx context.Context) {
	locker, err := s.database().Conn(ctx)
	must.NoError(s.t, err)
	s.lockConn = locker
	_, err = locker.ExecContext(ctx, "LOCK TABLES cats_v1_pod WRITE")
	must.NoError(s.t, err)
	// Cause a write to the locked table.
	_, err = s.kube().CoreV1().Pods(metav1.NamespaceDefault).Create(ctx,
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "late"},
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "late", Image: "example.com/late:1"}}}},
		metav1.CreateOptions{})
	must.NoError(s.t, err)
}

func (s *fixture) unlockPodTable(ctx context.Context) {
	_, err := s.lockConn.ExecContext(ctx, "UNLOCK TABLES")
	must.NoError(s.t, errors.Join(err, s.lockConn.Close()))
}

// openSession opens a raw session with a valid or a revoked token.
func (s *fixture) openSession(ctx context.Context, revoked bool) agentv1.AgentService_SessionClient {
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	token, err := admin.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"old"}}))
	must.NoError(s.t, err)
	if revoked {
		_, err := admin.RevokeToken(ctx, connect.NewRequest(&adminv1.RevokeTokenRequest{Id: token.Msg.GetId()}))
		must.NoError(s.t, err)
	}
	// The bridge's identity does not matter here.
	conn, err := grpc.NewClient(s.Bridges[0].Agents,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	must.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	session, err := agentv1.NewAgentServiceClient(conn).Session(metadata.AppendToOutgoingContext(ctx, "fairlead-token",
		token.Msg.GetToken()))
	must.NoError(s.t, err)
	return session
}

func (s *fixture) connectWithRevokedToken(ctx context.Context) {
	if _, err := s.openSession(ctx, true).Recv(); status.Code(err) != codes.Unauthenticated {
		s.t.Fatalf("the bridge says %v", err)
	}
}

func (s *fixture) connectOutdatedAgent(ctx context.Context) {
	session := s.openSession(ctx, false)
	must.NoError(s.t, session.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{CatsFormat: cats.Format,
			Agent: &linkv1.Agent{Instance: "old", Name: "old", Version: "v0.0.1"}}}}))
	frame, err := session.Recv()
	must.NoError(s.t, err)
	if reason := frame.GetClose().GetReason(); !strings.Contains(reason, "upgrade the agent") {
		s.t.Fatalf("the bridge says %q", reason)
	}
}

// runFailingOperations runs n commands for an account whose agent is disconnected.
func (s *fixture) runFailingOperations(ctx context.Context, n int) {
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	token, err := os.ReadFile(s.Bridges[0].AdminTokenFile)
	must.NoError(s.t, err)
	work, failed := make(chan int), make(chan error, 1)
	const callers = 128
	done := make(chan struct{}, callers)
	for range callers {
		go func() {
			defer func() { done <- struct{}{} }()
			for range work {
				if err := checkNotConnected(ctx, admin, "Bearer "+strings.TrimSpace(string(token))); err != nil {
					select {
					case failed <- err:
					default:
					}
				}
			}
		}()
	}
	for i := range n {
		work <- i
	}
	close(work)
	for range callers {
		<-done
	}
	select {
	case err := <-failed:
		s.t.Fatal(err)
	default:
	}
}

// checkNotConnected runs a command and returns an error unless the command fails because the agent is disconnected.
func checkNotConnected(ctx context.Context, admin adminv1connect.AdminServiceClient, bearer string) error {
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: fileAccount, Arguments: []string{"-o", "json", "get",
		"deployment", "web", "-n", "shop"}, TimeoutMs: 30_000})
	request.Header().Set("Authorization", bearer)
	stream, err := admin.Execute(ctx, request)
	if err != nil {
		return err
	}
	var stderr strings.Builder
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
	}
	if err := errors.Join(stream.Err(), stream.Close()); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !strings.Contains(stderr.String(), "is not connected") {
		return fmt.Errorf("the command says %q", stderr.String())
	}
	return nil
}

// restartBridge restarts the bridge without waiting, because it is not expected to become ready.
func (s *fixture) restartBridge(ctx context.Context) {
	must.NoError(s.t, s.Stop(ctx, "bridge", 0, true))
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(s.t.Context())
	go func() {
		defer close(done)
		_ = s.Start(ctx, "bridge", 0)
	}()
	s.t.Cleanup(func() {
		cancel()
		<-done
	})
}
