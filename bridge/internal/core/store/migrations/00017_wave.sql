-- +goose Up

-- Accounts of the replaced product that were moved over, wave by wave, so that each wave can be taken back.
CREATE TABLE fairlead_wave (
  id       bigint       NOT NULL AUTO_INCREMENT,
  actor    varchar(255) NOT NULL COMMENT 'who began it',
  patterns text         NOT NULL COMMENT 'JSON list, as it was asked for',
  created  bigint       NOT NULL COMMENT 'ms',
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

CREATE TABLE fairlead_wave_account (
  wave     bigint        NOT NULL,
  account  varchar(90)   NOT NULL,
  held     varchar(90)   NULL COMMENT 'the account until it was taken back: it is in one wave at a time',
  intent   varchar(16)   NOT NULL COMMENT 'create, store or activate: what the wave does, and so what taking back undoes',
  prepared boolean       NOT NULL COMMENT 'its caching waits until the replaced plugin is off',
  revision bigint        NOT NULL COMMENT 'that the wave gave it; 0: the wave has not come so far',
  note     varchar(2048) NOT NULL COMMENT 'for people',
  changed  bigint        NOT NULL COMMENT 'ms',
  PRIMARY KEY (wave, account),
  UNIQUE KEY held_idx (held)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- +goose Down
DROP TABLE fairlead_wave_account, fairlead_wave;
