-- +goose Up
CREATE TABLE fairlead_builtin (
  replica     varchar(64) COLLATE "C" NOT NULL,
  digest      varchar(64) COLLATE "C" NOT NULL,
  reported_at bigint NOT NULL,
  accounts    text COLLATE "C" NOT NULL,
  PRIMARY KEY (replica)
);

CREATE TABLE fairlead_claim (
  name        varchar(255) COLLATE "C" NOT NULL,
  is_group    boolean NOT NULL,
  reason      varchar(16) COLLATE "C" NOT NULL,
  permissions text COLLATE "C" NOT NULL,
  PRIMARY KEY (name, is_group)
);

INSERT INTO fairlead_claim SELECT account, FALSE, 'released', '' FROM fairlead_release;
INSERT INTO fairlead_claim SELECT name, FALSE, 'upgrade', '' FROM fairlead_account WHERE NOT removing
  ON CONFLICT DO NOTHING;
INSERT INTO fairlead_claim SELECT name, TRUE, 'upgrade', '' FROM fairlead_group;
INSERT INTO fairlead_claim SELECT '*', TRUE, 'upgrade', '' FROM fairlead_account LIMIT 1;

-- +goose Down
DROP TABLE fairlead_claim, fairlead_builtin;
