-- +goose Up

-- Why agents do not serve dynamic accounts, for the bridges that they are not connected to. Rows go with the agent's session.
CREATE TABLE fairlead_answer (
  account  varchar(90)   NOT NULL,
  session  varchar(64)   NOT NULL,
  revision bigint        NOT NULL,
  attempt  int           NOT NULL,
  problem  varchar(2048) NOT NULL COMMENT 'for people; empty: it serves it after all',
  at       bigint        NOT NULL COMMENT 'ms',
  PRIMARY KEY (account, session),
  KEY session_idx (session),
  KEY at_idx (at)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_answer;
