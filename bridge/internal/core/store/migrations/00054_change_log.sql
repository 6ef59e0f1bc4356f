-- +goose Up
-- Older bridges neither write nor read this table. The primary key includes the nonce, because bridges can reuse IDs
-- while a dump is loaded, and duplicates would fail the restore.
CREATE TABLE IF NOT EXISTS fairlead_change (
  id      bigint     NOT NULL AUTO_INCREMENT,
  nonce   bigint     NOT NULL COMMENT 'random',
  created bigint     NOT NULL COMMENT 'ms',
  changed mediumtext NOT NULL COMMENT 'JSON; the keys that one transaction changed, by kind',
  PRIMARY KEY (id, nonce),
  KEY created_idx (created)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
ALTER TABLE fairlead_session ADD KEY session_idx (session);
ALTER TABLE fairlead_token ADD KEY rejected_idx (last_rejected);
ALTER TABLE fairlead_bridge
  ADD COLUMN logged_heartbeat bigint NOT NULL DEFAULT 0 COMMENT 'equals heartbeat if the bridge writes fairlead_change';

-- +goose Down
ALTER TABLE fairlead_bridge DROP COLUMN logged_heartbeat;
ALTER TABLE fairlead_token DROP KEY rejected_idx;
ALTER TABLE fairlead_session DROP KEY session_idx;
DROP TABLE fairlead_change;
