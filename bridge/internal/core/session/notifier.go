package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/link"
)

// notifier handles the events of a session's state machine, such as an account being accepted or attached. It updates
// the router and the directory, and logs the events. It never waits for the database.
type notifier struct {
	session *session
	// loggedWarnings records the warnings that rejectUnauthorizedFrame has logged, by rejection type and account.
	loggedWarnings map[string]bool
	// latestEpochs holds the latest epoch that was sent to the agent for each account.
	latestEpochs map[string]uint64
}

func (nt *notifier) run() {
	for _, n := range nt.session.takeEvents() {
		nt.handleEvent(n)
	}
	nt.session.publishAssignFailures()
}

func (nt *notifier) handleEvent(n link.Note) {
	sess, cfg := nt.session, nt.session.service.cfg
	switch n.What {
	case link.NoteAccepted:
		cfg.Router.AddRoute(sess.id, n.Account, false)
		cfg.Directory.AddSessionAccount(sess.id, n.Account)
		sess.log.Info("account accepted", "account", n.Account)
	case link.NoteRefused:
		if n.IsWaiting {
			sess.log.Info("agent is waiting for the handover of an account", "account", n.Account, "reason", n.Reason)
			return
		}
		sess.recordRejection(rejectedAccount, n.Account, n.Reason)
		if cfg.DynamicAccounts != nil {
			cfg.DynamicAccounts.OnAccountRejected(sess.id, n.Account, n.Reason)
		}
	case link.NoteWithdrawn:
		cfg.Router.RemoveRoute(sess.id, n.Account)
		cfg.Directory.RemoveSessionAccount(sess.id, n.Account)
		sess.service.assigner.Wake()
	case link.NoteAttached, link.NoteContinued:
		if nt.latestEpochs == nil {
			nt.latestEpochs = map[string]uint64{}
		}
		nt.latestEpochs[n.Account] = n.Epoch
		cfg.Router.AddRoute(sess.id, n.Account, true)
		sess.log.Info("account attached", "account", n.Account, "epoch", n.Epoch,
			"continues", n.What == link.NoteContinued)
	case link.NoteDetached:
		cfg.Router.AddRoute(sess.id, n.Account, false)
		sess.log.Info("account detached", "account", n.Account, "epoch", n.Epoch, "reason", n.Reason)
	case link.NoteStandby:
		cfg.Router.AddRoute(sess.id, n.Account, false)
		sess.log.Info("agent is on standby for an account", "account", n.Account, "reason", n.Reason)
	case link.NoteRejected:
		sess.service.rejections.WithLabelValues(rejectedCacheItem).Inc()
		sess.log.Warn("cache item cannot be stored", "account", n.Account,
			"group", catslink.RowGroupName(n.Group), "key", n.Key,
			"reason", n.Reason)
	case link.NoteDiffers:
		sess.log.Info("cached rows differ from the cluster; resyncing", "account", n.Account,
			"group", catslink.RowGroupName(n.Group))
	case link.NoteGaveUp:
		sess.log.Error("cached rows still differ from the cluster after two resyncs", "account", n.Account,
			"group", catslink.RowGroupName(n.Group))
	case link.NoteSwept:
		sess.log.Info("deleted obsolete cache rows", "account", n.Account,
			"group", catslink.RowGroupName(n.Group), "rows",
			n.Key)
	case link.NoteDiscarded:
		if !sess.servesAccount(n.Account) {
			nt.rejectUnauthorizedFrame(n, rejectedInventory, "the session does not serve this account")
			return
		}
		if n.Epoch > nt.latestEpochs[n.Account] {
			nt.rejectUnauthorizedFrame(n, rejectedEpoch, "the epoch was not assigned to this session")
			return
		}
		sess.service.rejections.WithLabelValues(rejectedLateFrame).Inc()
		sess.log.Debug("late frame ignored", "account", n.Account, "epoch", n.Epoch, "reason", n.Reason)
	case link.NoteDraining:
		cfg.Router.Drain(sess.id)
		sess.ticket.MarkDraining()
	case link.NoteAgreed, link.NoteChecked, link.NoteRemembered:
		// Nothing to do: session.applyEvent handles these three event types completely.
	}
}

// maxUnauthorizedFrameWarnings limits the warnings that rejectUnauthorizedFrame logs per session.
const maxUnauthorizedFrameWarnings = 100

// rejectUnauthorizedFrame counts a frame for an account or epoch that does not belong to the session. It logs once per
// account, so that repeated frames cannot flood the log.
func (nt *notifier) rejectUnauthorizedFrame(n link.Note, kind, reason string) {
	sess := nt.session
	if n.Reason != "" {
		kind = rejectedClusterInfo
	}
	if nt.loggedWarnings == nil {
		nt.loggedWarnings = map[string]bool{}
	}
	if key := kind + " " + n.Account; !nt.loggedWarnings[key] && len(nt.loggedWarnings) < maxUnauthorizedFrameWarnings {
		nt.loggedWarnings[key] = true
		sess.recordRejection(kind, n.Account, reason+"; further frames of this type are counted but not logged", "epoch", n.Epoch)
		return
	}
	sess.service.rejections.WithLabelValues(kind).Inc()
}

// publishRejectedAccounts records in Config.RejectionTracker which of the agent's declared accounts the registry has
// not accepted, and why.
func (sess *session) publishRejectedAccounts(verdicts []accounts.Verdict) {
	var list []rejected.Account
	for _, v := range verdicts {
		if !v.GetAccepted() {
			list = append(list, rejected.Account{Name: v.GetAccount(), Reason: v.GetReason(),
				Instance: sess.InstanceID(), IsWaiting: v.GetWaiting(), Blockers: v.Blockers})
		}
	}
	if r := sess.service.cfg.RejectionTracker; r != nil && sess.ctx.Err() == nil {
		r.SetRejections(sess.id, sess.identity.Subject(), sess.AgentName(), list)
	}
}

// recordRejection counts a rejected request and logs it, subject to the log limit. logArgs are additional key-value
// pairs.
func (sess *session) recordRejection(kind, account, reason string, logArgs ...any) {
	sess.service.rejections.WithLabelValues(kind).Inc()
	allowed, last := sess.service.logLimiter.allow(kind+" "+sess.identity.Subject(), time.Now())
	if !allowed {
		return
	}
	if last {
		reason += "; similar rejections are counted but not logged for the next few minutes"
	}
	sess.log.Warn("agent rejected",
		append([]any{"what", kind, "agent", sess.AgentName(), "identity", sess.identity.ID(), "account", account,
			"reason", reason}, logArgs...)...)
}
