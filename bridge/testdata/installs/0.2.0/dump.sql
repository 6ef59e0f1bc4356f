SET FOREIGN_KEY_CHECKS=0;
DROP TABLE IF EXISTS `fairlead_account`;
CREATE TABLE `fairlead_account` (
  `name` varchar(90) NOT NULL COMMENT 'exact',
  `folded` varchar(90) NOT NULL COMMENT 'lower case: names that differ only in case are refused',
  `declaration` mediumtext NOT NULL COMMENT 'fairlead.link.v1.Account as JSON',
  `facts` mediumtext NOT NULL COMMENT 'fairlead.link.v1.Facts as JSON',
  `agent` varchar(255) NOT NULL COMMENT 'the agent that declared it last',
  `last_seen` bigint(20) NOT NULL COMMENT 'ms; end of the last session, 0: never',
  `removing` tinyint(1) NOT NULL COMMENT 'taken out, its rows are being deleted',
  `revision` bigint(20) NOT NULL COMMENT 'rises with each change',
  PRIMARY KEY (`name`),
  UNIQUE KEY `folded_idx` (`folded`),
  KEY `name_revision_idx` (`name`,`removing`,`revision`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_account` VALUES ('bank-1','bank-1','{"name":"bank-1","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('bank-2','bank-2','{"name":"bank-2","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('bank-3','bank-3','{"name":"bank-3","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('edge','edge','{"name":"edge","@broughtBy":"token 733647817f4f"}','{}','agent-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('prod','prod','{"name":"prod","@broughtBy":"token 733647817f4f"}','{"account":"prod","namespaces":["shop","größe"]}','agent-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('shop-1','shop-1','{"name":"shop-1","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('shop-2','shop-2','{"name":"shop-2","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('shop-3','shop-3','{"name":"shop-3","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
INSERT INTO `fairlead_account` VALUES ('shop-test','shop-test','{"name":"shop-test","labels":{"env":"prod"},"zone":"eu","@broughtBy":"token f0d246a90d1c"}','{}','agent-shop-1','1798247418374','0','1798247419502');
DROP TABLE IF EXISTS `fairlead_agent`;
CREATE TABLE `fairlead_agent` (
  `session` varchar(64) NOT NULL,
  `bridge` varchar(190) NOT NULL,
  `agent` varchar(255) NOT NULL,
  `instance` varchar(255) NOT NULL,
  `zone` varchar(255) NOT NULL,
  `place` varchar(255) NOT NULL,
  `version` varchar(64) NOT NULL,
  `dynamic` tinyint(1) NOT NULL COMMENT 'it takes dynamic accounts',
  `patterns` text NOT NULL COMMENT 'JSON list: the accounts that its identity allows',
  `since` bigint(20) NOT NULL COMMENT 'ms',
  `closing` tinyint(1) NOT NULL COMMENT 'a person wants it to connect anew',
  `capability` int(10) unsigned NOT NULL DEFAULT 0,
  `described` text DEFAULT NULL COMMENT 'fairlead.link.v1.Agent as JSON',
  PRIMARY KEY (`session`),
  KEY `bridge_idx` (`bridge`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_answer`;
CREATE TABLE `fairlead_answer` (
  `account` varchar(90) NOT NULL,
  `session` varchar(64) NOT NULL,
  `revision` bigint(20) NOT NULL,
  `attempt` int(11) NOT NULL,
  `problem` varchar(2048) NOT NULL COMMENT 'for people; empty: it serves it after all',
  `at` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`account`,`session`),
  KEY `session_idx` (`session`),
  KEY `at_idx` (`at`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_audit`;
CREATE TABLE `fairlead_audit` (
  `id` bigint(20) unsigned NOT NULL AUTO_INCREMENT,
  `at` bigint(20) NOT NULL COMMENT 'ms',
  `actor` varchar(255) NOT NULL,
  `role` varchar(32) NOT NULL,
  `remote` varchar(64) NOT NULL,
  `bridge` varchar(190) NOT NULL,
  `action` varchar(64) NOT NULL,
  `target` varchar(512) NOT NULL,
  `detail` varchar(2048) NOT NULL,
  `outcome` varchar(1024) NOT NULL,
  PRIMARY KEY (`id`),
  KEY `at_idx` (`at`)
) ENGINE=InnoDB AUTO_INCREMENT=15 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_audit` VALUES ('1','1798247398438','admin.tokenFile','operator','127.0.0.1','test-bridge','token.create','*','id=733647817f4f ttl=0s uses=0 role= description=','ok');
INSERT INTO `fairlead_audit` VALUES ('2','1798247398521','admin.tokenFile','operator','127.0.0.1','test-bridge','token.create','gone-*','id=5a4e78eb8f2f ttl=0s uses=0 role= description=given to nobody','ok');
INSERT INTO `fairlead_audit` VALUES ('3','1798247398533','admin.tokenFile','operator','127.0.0.1','test-bridge','token.revoke','5a4e78eb8f2f','','ok');
INSERT INTO `fairlead_audit` VALUES ('4','1798247398542','admin.tokenFile','operator','127.0.0.1','test-bridge','account.pause','edge','','ok');
INSERT INTO `fairlead_audit` VALUES ('5','1798247398580','admin.tokenFile','operator','127.0.0.1','test-bridge','account.release','former','','ok');
INSERT INTO `fairlead_audit` VALUES ('6','1798247398592','admin.tokenFile','operator','127.0.0.1','test-bridge','operations.mode','prod*','mode=distributed','ok');
INSERT INTO `fairlead_audit` VALUES ('7','1798247398605','admin.tokenFile','','','test-bridge','dynamic.add','given-a','(none) → INACTIVE revision=1798247398598','ok');
INSERT INTO `fairlead_audit` VALUES ('8','1798247398620','admin.tokenFile','','','test-bridge','dynamic.add','given-b','(none) → INACTIVE revision=1798247398607','ok');
INSERT INTO `fairlead_audit` VALUES ('9','1798247398628','admin.tokenFile','operator','127.0.0.1','test-bridge','token.create','*','id=f0d246a90d1c ttl=0s uses=0 role= description=','ok');
INSERT INTO `fairlead_audit` VALUES ('10','1798247398775','admin.tokenFile','operator','127.0.0.1','test-bridge','group.set','shops','{"name":"shops","accounts":["shop-*"],"except":["shop-test"],"zones":["eu"],"labels":{"env":"prod"},"waves":[1,"60%"],"maximumFailures":1,"skipAbsent":true,"awaitAbsent":"5s","settle":"90s"}','ok');
INSERT INTO `fairlead_audit` VALUES ('11','1798247398790','admin.tokenFile','operator','127.0.0.1','test-bridge','group.set','banks','{"name":"banks","accounts":["bank-*"],"waves":[1,2]}','ok');
INSERT INTO `fairlead_audit` VALUES ('12','1798247398804','admin.tokenFile','operator','127.0.0.1','test-bridge','group.set','vaults','{"name":"vaults","accounts":["bank-*"],"waves":[1]}','ok');
INSERT INTO `fairlead_audit` VALUES ('13','1798247398810','admin.tokenFile','operator','127.0.0.1','test-bridge','group.release','','','ok');
INSERT INTO `fairlead_audit` VALUES ('14','1798247399123','admin.tokenFile','operator','127.0.0.1','test-bridge','account.freeze','prod*,shop-test','until=2027-12-26T01:09:59Z reason=year\'s end','ok');
DROP TABLE IF EXISTS `fairlead_brake`;
CREATE TABLE `fairlead_brake` (
  `id` tinyint(4) NOT NULL COMMENT '1',
  `released` bigint(20) NOT NULL COMMENT 'ms; failures before it do not count',
  `actor` varchar(255) NOT NULL COMMENT 'who did it',
  PRIMARY KEY (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_brake` VALUES ('1','1798247398809','admin.tokenFile');
DROP TABLE IF EXISTS `fairlead_bridge`;
CREATE TABLE `fairlead_bridge` (
  `name` varchar(190) NOT NULL,
  `version` varchar(64) NOT NULL,
  `started` bigint(20) NOT NULL COMMENT 'ms',
  `heartbeat` bigint(20) NOT NULL COMMENT 'ms',
  `address` varchar(255) NOT NULL DEFAULT '' COMMENT 'host:port for other bridges',
  `key_ids` varchar(255) NOT NULL DEFAULT '' COMMENT 'separated by commas',
  `agents` varchar(255) NOT NULL DEFAULT '' COMMENT 'host:port for agents',
  PRIMARY KEY (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_dynamic`;
CREATE TABLE `fairlead_dynamic` (
  `name` varchar(90) NOT NULL COMMENT 'exact',
  `folded` varchar(90) NOT NULL COMMENT 'lower case: names that differ only in case are refused',
  `state` varchar(16) NOT NULL,
  `zone` varchar(255) NOT NULL COMMENT 'the agents that may have it; empty: any',
  `place` varchar(255) NOT NULL COMMENT 'the agents that have it, or had it last',
  `agent` varchar(255) NOT NULL COMMENT 'that declared it last',
  `source` varchar(16) NOT NULL COMMENT 'api, armory, scan, credentials or migration',
  `labels` text NOT NULL COMMENT 'JSON object of texts',
  `definition` mediumtext NOT NULL COMMENT 'JSON object of the keys of an agent''s account, without credentials',
  `sealed` mediumblob NOT NULL COMMENT 'the kubeconfig',
  `revision` bigint(20) NOT NULL COMMENT 'rises with each change of definition or kubeconfig',
  `version` bigint(20) NOT NULL COMMENT 'rises with each change of the row',
  `attempt` int(11) NOT NULL COMMENT 'how often it was given to agents',
  `failures` int(11) NOT NULL COMMENT 'in a row',
  `tried` text NOT NULL COMMENT 'JSON list of the places that failed since the last success or pause',
  `reason` varchar(2048) NOT NULL COMMENT 'why it is not as it should be, for people',
  `due` bigint(20) NOT NULL COMMENT 'ms; when it is looked at next, 0: when something happens',
  `created` bigint(20) NOT NULL COMMENT 'ms',
  `changed` bigint(20) NOT NULL COMMENT 'ms; of the state',
  `origin` varchar(80) NOT NULL DEFAULT '',
  `former` bigint(20) NOT NULL DEFAULT 0 COMMENT 'its revision; 0: there is none',
  `former_sealed` mediumblob DEFAULT NULL COMMENT 'definition and kubeconfig',
  PRIMARY KEY (`name`),
  UNIQUE KEY `folded_idx` (`folded`),
  KEY `version_idx` (`name`,`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_dynamic` VALUES ('given-a','given-a','INACTIVE','','','','api','{"team":"given-a"}','{"permissions":{"READ":["shop"]}}',X'02bc133b13c26da489a3dc86124153fb590577e0563f3704389e53e42edbf32bdbe165caaf702ed93159f7c4a6b0b8c7db5eb5127e92d78f1e4888bee9157545d42f296a770f53dcec28ebf6007247f2d29adf69645ac7c571ad8a454349ca0918d7dc67f86ba7739ddf53eb9f8631afe91452bc6b0e288c0722e82f29613ad8517d14b48ec74b9a518d5b8f1f79ffa382e85f7b766ecdfc9cfbd81766ae1eb9980b111869fe61fca1467e591f460b8c73980d2c329d460c1e94c769311dd89fbc5a738dab59d5079bde582276e9516c84f1c062c22ddc0c67bf1e48c5b11d9e23ad7ca826f52904ddfa5fd555e82b8ff354bd20193a2a603da4a666a0f6599a9b74148e6a5f89692661e57cb63c393274f0e507b898ed503b632dca0c9074ad591c3ad48cb91c4deb3102','1798247398598','1798247398598','0','0','[]','','0','1798247398598','1798247398598','','0',NULL);
INSERT INTO `fairlead_dynamic` VALUES ('given-b','given-b','INACTIVE','','','','api','{"team":"given-b"}','{"permissions":{"READ":["shop"]}}',X'02bc133b1385f0ec27c8cfaa0d231caca51bcb5871e57f00b9b3f7ffac4bfacf47bb8611a16be97e1c2e76f1804413eca2830ddde3c0561bed804267d85b401aaca403ef349b80284c2607f9cc10c853853682a5638dd449ca2aa443057b14596b94b4985ad1cad0b95b3bb575d5db9be1005a34b871037f1f17a6e55deef800d3eb49e2f089f2f454941b006b25709303b093312bb14e647f94466efca9cc93c4fe28ab44000d07b48d0ece660ea2f8d67eeba4840d0c384e24dacaff5a1145c761ed23277b62c8c164f319c0dc5d087020f76f59218a4cd4aa2edb2d8255c4e38721b6b4499e1e15ee64ed6fda3c856172b1c41cdc1e3ae3dd8ef6ee0113674ea6ae1f4466a203ea957813a6f582e7e2b093c3f60f1755237cceadbf418a72111aea35809a4f23b6f791','1798247398607','1798247398607','0','0','[]','','0','1798247398607','1798247398607','','0',NULL);
DROP TABLE IF EXISTS `fairlead_fence`;
CREATE TABLE `fairlead_fence` (
  `account` varchar(90) NOT NULL,
  `epoch` bigint(20) unsigned NOT NULL,
  `holder` varchar(255) NOT NULL COMMENT 'instance of the agent process',
  PRIMARY KEY (`account`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_fence` VALUES ('bank-1','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('bank-2','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('bank-3','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('edge','2','');
INSERT INTO `fairlead_fence` VALUES ('former','3','');
INSERT INTO `fairlead_fence` VALUES ('prod','1','agent-1-1');
INSERT INTO `fairlead_fence` VALUES ('shop-1','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('shop-2','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('shop-3','1','agent-shop-1-1');
INSERT INTO `fairlead_fence` VALUES ('shop-test','1','agent-shop-1-1');
DROP TABLE IF EXISTS `fairlead_freeze`;
CREATE TABLE `fairlead_freeze` (
  `pattern` varchar(90) NOT NULL,
  `until` bigint(20) NOT NULL COMMENT 'ms',
  `reason` varchar(2048) NOT NULL COMMENT 'for those who are refused',
  `actor` varchar(255) NOT NULL COMMENT 'who froze them',
  `since` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`pattern`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_freeze` VALUES ('prod*','1829783399000','year\'s end','admin.tokenFile','1798247399115');
INSERT INTO `fairlead_freeze` VALUES ('shop-test','1829783399000','year\'s end','admin.tokenFile','1798247399115');
DROP TABLE IF EXISTS `fairlead_group`;
CREATE TABLE `fairlead_group` (
  `name` varchar(90) NOT NULL,
  `definition` text NOT NULL COMMENT 'JSON, as in accounts.groups',
  `actor` varchar(255) NOT NULL COMMENT 'who set it',
  `since` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_group` VALUES ('banks','{"name":"banks","accounts":["bank-*"],"waves":[1,2]}','admin.tokenFile','1798247398783');
INSERT INTO `fairlead_group` VALUES ('shops','{"name":"shops","accounts":["shop-*"],"except":["shop-test"],"zones":["eu"],"labels":{"env":"prod"},"waves":[1,"60%"],"maximumFailures":1,"skipAbsent":true,"awaitAbsent":"5s","settle":"90s"}','admin.tokenFile','1798247398773');
INSERT INTO `fairlead_group` VALUES ('vaults','{"name":"vaults","accounts":["bank-*"],"waves":[1]}','admin.tokenFile','1798247398798');
DROP TABLE IF EXISTS `fairlead_group_change`;
CREATE TABLE `fairlead_group_change` (
  `id` varchar(32) NOT NULL,
  `grp` varchar(90) NOT NULL COMMENT 'the group',
  `verb` varchar(32) NOT NULL,
  `target` varchar(512) NOT NULL COMMENT 'kind, namespace and name',
  `user` varchar(255) NOT NULL,
  `execution` varchar(64) NOT NULL COMMENT 'of Orca',
  `bridge` varchar(190) NOT NULL COMMENT 'that does it',
  `owner` varchar(32) NOT NULL COMMENT 'another one for each process that goes on with it',
  `state` varchar(16) NOT NULL COMMENT 'running, complete, partial, refused, stopped or interrupted',
  `waves` int(11) NOT NULL COMMENT 'that were begun',
  `plan` mediumtext NOT NULL COMMENT 'JSON: who is in which wave',
  `command` varbinary(255) NOT NULL COMMENT 'sealed: the hash of what members do',
  `printed` mediumblob DEFAULT NULL COMMENT 'sealed: what the first member answered',
  `version` bigint(20) NOT NULL,
  `began` bigint(20) NOT NULL COMMENT 'ms',
  `seen` bigint(20) NOT NULL COMMENT 'ms; when its bridge wrote last',
  PRIMARY KEY (`id`),
  KEY `grp_began_idx` (`grp`,`began`),
  KEY `state_seen_idx` (`state`,`seen`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_group_change` VALUES ('2RVAQZF7GRMBBPHACFVLGQQ64T','shops','scale','shop/deployment web','ada','01JRECORDED','test-bridge','CQ66V6XQOZVAFFOBRGA7AOV7O7','complete','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b1387948cb4f5da354460ce870523f123ee7bc78b8dd6d456f4fc1b48f50ac8f7ff8ed819f0f3a43ee8b4ea1b3034057b90d5292d15a53c84f18cc0ed0b',X'02bc133b132415e0d9760485c0923dc7aaf07500305d073d561efe6b46fc3fa9f17aa27cfdfa230a5d8a213d901f23abe41bb80ee3a88f5611ef6a9e2edd5a3fd9','6','1798247398881','1798247398894');
INSERT INTO `fairlead_group_change` VALUES ('72J2FLT7OXFSE7LIGBKSM5T3C3','shops','apply','shop/ConfigMap patched','ada','01JRECORDED','test-bridge','EIZBKY2BQOSCQZBEWPECOXL2TV','complete','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b13a5b53d23204d33b7543a687234ccbef4d87a23d666e75f6a58d8b48af29e42eebc6fa3b76100e685ecd5ff66d5637a864a38d0049e2a242643ff76d3',X'02bc133b130446d0b52e460c96ccd4aa6f9e0e382b55d6ba316c435bd9ce86d73bd7bcba80a212ce9f86d41baaa3c004353e95a19b5a2cbb06a07fa2c4bb51de8dfd8732b64ea19c05332437d0913e86bacf5dc7420920642c34c3a811c856f79fa152782ef2ff445153b1f9eb3cd7e7bdcb4bddf6e97bf56606a289678f52b9eb872715283bbaf24074c3790213dc6ced27ecc0a491c3f402376f987078cb16f1ab98e93862e70fd067f2b84af3ec5149c0c0d4bea441497af96257a8ac7a07ca899d5c9b8f904495d393','5','1798247398900','1798247398914');
INSERT INTO `fairlead_group_change` VALUES ('CZQAAGET26APD5UZECABEN5RI6','banks','apply','shop/ConfigMap over-quota','ada','01JRECORDED','test-bridge','HU5YCWRPENBFAGMVGXDGXZNKAQ','stopped','2','{"waves":[["bank-1"],["bank-2"],["bank-3"]],"processes":{"bank-1":["agent-shop-1-1"],"bank-2":["agent-shop-1-1"]},"said":"group banks: stopped after wave 2 of 3; 1 of 3 clusters have the change, and 1 were not begun:\\n  bank-2: Error from server (Forbidden): configmaps \\"over-quota\\" is forbidden: exceeded quota: resources"}',X'02bc133b130d5d600359442561a652cfa8c0a58bb94f1600acb5407f4a715f4b9f1d23c2341779ed92cf8100eb2587cf8d621f2de5bcf42f3e3f3b24a10c2883aa',X'02bc133b13d7e92bb84e46b68db2a429c5ce20e4ed569dfff8f5b102dcef0ac248e8a4b7ee596a9a84bfb0efb6abbbeead4adb1a2aa588310b861cf2f3d8d50e9900dfd4c1837ae87f8d7f6e2498484274516423117fe52f3b8fe5e5500ef7dda474708496e8a14cddb1fddf5245d81295a67e2186ac2e95a2022e20675827ee62c2d798c263cb8f2a4966efea13e8d9956a0c3a4d4bef85b1e9b19da2c9242cf9a9bf9cd934ea75529b9c28ebcbd6cb8a84c2855547fc73884c602952a8d0d79527e30a0d75e7b0edf9b818cd329cf70fff32fa5c499de683801b','4','1798247398976','1798247398996');
INSERT INTO `fairlead_group_change` VALUES ('G2336U5FNSVOHYOEYDO2WLS5IZ','shops','apply','shop/ConfigMap over-quota','ada','01JRECORDED','test-bridge','XBN3VKLWZTVMWTW5EM2COU5F2B','partial','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b13302fa20fdd0295713f7cad3001acda92b816296e612a51532544559f79420ecdca25d0b6525dd95358a7b8bb0853be4b58ead334bca88da70e1cd7c8',X'02bc133b1330699c0fc91d8601259a3aebe2ea18f9ad21ce2d322fc320d6168f8b583da43fb0fffb4650ccfec7b6e46adc50c47e7902c0de7757783225e61c1a1a021af3096be4b388a3339710d1cd1965bbe294578cddb8f39b4dd1f7c3a772d91fadcb36b8ed84476b3d9851c2ff97f7500135b5c7d1f8e7b332006715e77a8e401ef418f469ddf17912ae681d437c4204307f81342c7c410fab80ad3602f8f59e5388cb058e96ec7b1e47737c374d2b8b5506de0f0fe6c78146eb7847cbe5e3cffa03d2fad7a08c053945dcb57b8ce5ee2444f1f2cf79cb45ce','5','1798247398945','1798247398968');
INSERT INTO `fairlead_group_change` VALUES ('HAQ7LWKFDO6PNKRZOPSSPVINKN','shops','patch','shop/configMap patched','ada','01JRECORDED','test-bridge','LAQFSQSX55AJZKCXZNEBWQHGCL','complete','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b13c5b19f6a60e1d9fd313b6264977a8291ed5b8d7a87c705111830b193e2557906930afb95efef33e301c5a74391da7f90973bc853e31c03a7f04c65e5',X'02bc133b13c37f7507a1ff06dd17bc262ab243e3ba365b5eea6fe64da4616e4e81d160a6b4848f0716bda750bb34c7ba0e8426f43931637144c748ed62127095e8','6','1798247398919','1798247398940');
INSERT INTO `fairlead_group_change` VALUES ('HJGVZCSNMXXEZUWLQ6M4SBVBGN','vaults','apply','shop/Secret late','ada','01JRECORDED','test-bridge','K3RDDQPSPCKA4QP256EH4ASRH5','stopped','2','{"waves":[["bank-1"],["bank-2","bank-3"]],"processes":{"bank-1":["agent-shop-1-1"],"bank-2":["agent-shop-1-1"],"bank-3":["agent-shop-1-1"]},"said":"group vaults: stopped after wave 2 of 2; 2 of 3 clusters have the change, and 0 were not begun:\\n  bank-2: The Secret \\"late\\" is invalid: patch: Invalid value: \\"{\\\\\\"data\\\\\\":{\\\\\\"other\\\\\\":\\\\\\"not base64\\\\\\"},\\\\\\"stringData\\\\\\":{\\\\\\"password\\\\\\":\\\\\\"PLANTED-SECRET-VALUE\\\\\\"}}\\": illegal base64 data"}',X'02bc133b1383194979448c75b4980e8d8af724c1e68774b7248380a81ab0350f9f4d9e88e57d17a1705a90e3eb895d49796e51508b692cf32b931e74978b63beab',X'02bc133b131185ce1b5e9bf174b2c0eeb8d0be1295cf912f076d491ea21947274c83841d9a34b32577add313d288e4d81ca6555974007b25f0ea9eea084aa01b0aa1f41f1adfe9ba0e647c32e81136bf8dfaffda75885b71683fe1ddb3d1504e77ed9ac474f317692846a3b8ee431afe199d1bbca63f1e04e3839652445f7a44dfdfc068abd1973d37768d6d17b91495b215bd9bb37998da7103a17488eae172842ee1973e867e211db531f407843797e9a1496c27454590c8cfc3c8c36794b0055b2b7921a16e36cb166bfe84914e53d425bbe0149667e40542f185319cf154c295de69025916b91d3f55985ea900acbb2edb1cfbe66d1218e84e0cdb7352c86420b426495b5616dd3b523d2c3fc0a9d0135c20a95318','4','1798247399012','1798247399030');
INSERT INTO `fairlead_group_change` VALUES ('R7PW4EPNUDDTITDP4MDE42SIQB','shops','apply','shop/Secret database','ada','01JRECORDED','test-bridge','MXONOTLVQ7PCJIAKKOAN5W4TZV','complete','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b13348f8d4d3915bd22c2bc9469195aeae9cc2c18213bbb0e4f64810494d98a5a4969e9803363a334d0d22be69cb69af3341e3b880dc2bb223713792dbb',X'02bc133b1367dfad0e2ec7fc9d4de419b95bd4a4b936762faae4cdd648794ae24c50b234362fec8198e3d6c655d49c4b9ad7ecb3f17e5ee078ce676486bf1686759c09bd26fa51d7b26249a6595ece4c9725ab66fdd5da8789552680f2d9b33c31501bfa2f86ea1ff2bfc5239d526353c8e87a312570c1318c5cd0c8403417eec50c7bf6fe7a59d7f29c5b92f64c35e773599b1a9a634526bff6e7837b8ecead3029c8c02cdcbcfb468694370522b2b196b698b781716efe4f2d66b9bf5aad5875a55cb9d655b728adc46ef98766b9c779a799f550290782b93afc09fcd7a2fb7ff24a6438567b328ff0f2caff3bae','5','1798247398824','1798247398842');
INSERT INTO `fairlead_group_change` VALUES ('S322OCE6OMPQHHWWA2HACPRNUB','vaults','apply','shop/Secret x','ada','01JRECORDED','test-bridge','35S4VARVLLKDW4RBNGXSZNJWEV','refused','0','{"waves":null,"said":"group vaults: 3 of 3 clusters refuse this, and nothing was changed:\\n  bank-1: The Secret \\"x\\" is invalid: patch: Invalid value: \\"{\\\\\\"data\\\\\\":{\\\\\\"other\\\\\\":\\\\\\"not base64\\\\\\"},\\\\\\"stringData\\\\\\":{\\\\\\"password\\\\\\":\\\\\\"PLANTED-SECRET-VALUE\\\\\\"}}\\": illegal base64 data\\n  bank-2: The Secret \\"x\\" is invalid: patch: Invalid value: \\"{\\\\\\"data\\\\\\":{\\\\\\"other\\\\\\":\\\\\\"not base64\\\\\\"},\\\\\\"stringData\\\\\\":{\\\\\\"password\\\\\\":\\\\\\"PLANTED-SECRET-VALUE\\\\\\"}}\\": illegal base64 data\\n  bank-3: The Secret \\"x\\" is invalid: patch: Invalid value: \\"{\\\\\\"data\\\\\\":{\\\\\\"other\\\\\\":\\\\\\"not base64\\\\\\"},\\\\\\"stringData\\\\\\":{\\\\\\"password\\\\\\":\\\\\\"PLANTED-SECRET-VALUE\\\\\\"}}\\": illegal base64 data"}',X'02bc133b13aaeba89f9a36f452daad895a17eb2b98516d33b20ac33beaa882ba47ba3eaf790d57880021d9a88a0ede74d11710833f4832f78f836ac3c6f0ac471d',NULL,'2','1798247398999','1798247399006');
INSERT INTO `fairlead_group_change` VALUES ('W3SK3LZSZXKATATLPMKLGLIY75','shops','apply','shop/Deployment web','ada','01JRECORDED','test-bridge','KJQETA3KV5KMPIDRZDGF2NCNEH','complete','3','{"waves":[["shop-1"],["shop-2"],["shop-3"]],"processes":{"shop-1":["agent-shop-1-1"],"shop-2":["agent-shop-1-1"],"shop-3":["agent-shop-1-1"]}}',X'02bc133b13b8d49ae87d0a2a3ded7cd2f2a63321e0da897873cf0d5f90f0407bead50b038cac881870e8ea6b04cd872f18dd92182a840563972a33cb01c6734edd',X'02bc133b134044659a7017bfdc2c0628e5afd16a4fb5dde6dc0568090c840fbf2bcb6f17c58008f52a256c83768c13f000a942985bf74bc60b56acf16db7785196e5cf30b537c97b4b3f3012de2f7323dfa9db877cc0f5ce228a937ee29c0ccf9200510dff09ca1bc7dfa2187b19fee6ec3579a9890e95acc3671f940bfe917ac518351e3c87b9cb930d156c47efbb002623ccca69e42213e4eb9b0bed5f00a9e5fad513707ab67c5b90b2f0f6b075d08a812deeb76eb39708d64b8e7bd6345d497a8ca2126480005f2a83093052bca218a1bd','6','1798247398851','1798247398872');
DROP TABLE IF EXISTS `fairlead_group_object`;
CREATE TABLE `fairlead_group_object` (
  `grp` varchar(90) NOT NULL COMMENT 'the group',
  `object` varchar(400) NOT NULL COMMENT 'kind/namespace/name',
  `sealed` mediumblob NOT NULL COMMENT 'fairlead.link.v1.Operation that made it so',
  `scaled` int(11) DEFAULT NULL COMMENT 'replicas that it was scaled to afterwards',
  `stale` int(11) NOT NULL COMMENT 'later changes that are not in it',
  `user` varchar(255) NOT NULL COMMENT 'of Spinnaker, who told it',
  `told` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`grp`,`object`),
  KEY `grp_told_idx` (`grp`,`told`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_group_object` VALUES ('shops','configmap/shop/over-quota',X'02bc133b13f5766e7c631744501effb9bee8f51cdc4235831bc345bd7fb3de55c46740a07fda6fc8ab7a3e4de0ade87b299b722e388ecd792ab1bcaa83abc50794605251592e5717952f388aa21dee91d3902208a51b0545d4cf46c548f47ea621dfe9921f4679fd83788cf2a537b21ab008f35627287e065d66896ec6575a663b1e1e85083057a7da5ad48fa99e5b1bf8739789381930aa3d',NULL,'0','ada','1798247398966');
INSERT INTO `fairlead_group_object` VALUES ('shops','configmap/shop/patched',X'02bc133b1341b4659540d9f51b27ee796a1950147762cb3c7e2a9fd85c4940a46959ef4eadcd4a17673e20b6465c620aab1cb7651856e1f86efdd943cc28b6b81846f697f1a9c7dacce8982f61a2a9ad14442b5504592cd71e8dcfc0086db04971c10f5193ce6314b89a88cff5479f5e036469fe36d4894abdf80f5dbd4c4f45d4e8393b66ca7c380add21d58e',NULL,'1','ada','1798247398913');
INSERT INTO `fairlead_group_object` VALUES ('shops','deployment/shop/web',X'02bc133b138deef4bcfdef27421442eedc962ccf3923ac0e768dce10e63cc8b1bb5b3171030922ae67f303f3ef065d51f620b13e5aa0d19d794dc28c871683bbc35ba7ee525ac514954ffddd93670fc865d1ee24b993decf2dc320b1a8f0ee4ad383dc76f4b9fce942fafb166ed1953b6b2f2aa3f90984a2d37b5ea49b5143870ce47a4308019ffc129542a93bc120914fc22f2b','3','0','ada','1798247398871');
INSERT INTO `fairlead_group_object` VALUES ('shops','secret/shop/database',X'02bc133b13e11399cdedf912eedb1b61166251fa7d54a4a813432156e6df3f5ac540bd16e57895688d4b20ec89fe389b980dbf8c358447fb21dc0e6c139fee79ac19db461ea8aaf6eec902162ee191e8af33061b12ec580be0035396c396d25ef639805f1d4b20e3193735e4c098b657c2a194e005e417d9b2e0c428830f278b6064ec05153a30f095c25b8129c11d4e90292338b16e58521aadfde6056e286b5cb109113f9c9a6ed277',NULL,'0','ada','1798247398841');
DROP TABLE IF EXISTS `fairlead_group_part`;
CREATE TABLE `fairlead_group_part` (
  `id` varchar(32) NOT NULL COMMENT 'of the change',
  `account` varchar(90) NOT NULL,
  `problem` varchar(1024) NOT NULL COMMENT 'empty: the account has the change',
  PRIMARY KEY (`id`,`account`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_group_part` VALUES ('2RVAQZF7GRMBBPHACFVLGQQ64T','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('2RVAQZF7GRMBBPHACFVLGQQ64T','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('2RVAQZF7GRMBBPHACFVLGQQ64T','shop-3','');
INSERT INTO `fairlead_group_part` VALUES ('72J2FLT7OXFSE7LIGBKSM5T3C3','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('72J2FLT7OXFSE7LIGBKSM5T3C3','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('72J2FLT7OXFSE7LIGBKSM5T3C3','shop-3','');
INSERT INTO `fairlead_group_part` VALUES ('CZQAAGET26APD5UZECABEN5RI6','bank-1','');
INSERT INTO `fairlead_group_part` VALUES ('CZQAAGET26APD5UZECABEN5RI6','bank-2','Error from server (Forbidden): configmaps "over-quota" is forbidden: exceeded quota: resources');
INSERT INTO `fairlead_group_part` VALUES ('G2336U5FNSVOHYOEYDO2WLS5IZ','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('G2336U5FNSVOHYOEYDO2WLS5IZ','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('G2336U5FNSVOHYOEYDO2WLS5IZ','shop-3','Error from server (Forbidden): configmaps "over-quota" is forbidden: exceeded quota: resources');
INSERT INTO `fairlead_group_part` VALUES ('HAQ7LWKFDO6PNKRZOPSSPVINKN','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('HAQ7LWKFDO6PNKRZOPSSPVINKN','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('HAQ7LWKFDO6PNKRZOPSSPVINKN','shop-3','');
INSERT INTO `fairlead_group_part` VALUES ('HJGVZCSNMXXEZUWLQ6M4SBVBGN','bank-1','');
INSERT INTO `fairlead_group_part` VALUES ('HJGVZCSNMXXEZUWLQ6M4SBVBGN','bank-2','The Secret "late" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data');
INSERT INTO `fairlead_group_part` VALUES ('HJGVZCSNMXXEZUWLQ6M4SBVBGN','bank-3','');
INSERT INTO `fairlead_group_part` VALUES ('R7PW4EPNUDDTITDP4MDE42SIQB','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('R7PW4EPNUDDTITDP4MDE42SIQB','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('R7PW4EPNUDDTITDP4MDE42SIQB','shop-3','');
INSERT INTO `fairlead_group_part` VALUES ('W3SK3LZSZXKATATLPMKLGLIY75','shop-1','');
INSERT INTO `fairlead_group_part` VALUES ('W3SK3LZSZXKATATLPMKLGLIY75','shop-2','');
INSERT INTO `fairlead_group_part` VALUES ('W3SK3LZSZXKATATLPMKLGLIY75','shop-3','');
DROP TABLE IF EXISTS `fairlead_hold`;
CREATE TABLE `fairlead_hold` (
  `bridge` varchar(190) NOT NULL,
  `held_until` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`bridge`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_mode`;
CREATE TABLE `fairlead_mode` (
  `pattern` varchar(90) NOT NULL,
  `mode` varchar(16) NOT NULL COMMENT 'failover or distributed',
  `since` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`pattern`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_mode` VALUES ('prod*','distributed','1798247398585');
DROP TABLE IF EXISTS `fairlead_operation`;
CREATE TABLE `fairlead_operation` (
  `id` varchar(64) NOT NULL,
  `account` varchar(90) NOT NULL,
  `verb` varchar(32) NOT NULL,
  `target` varchar(512) NOT NULL COMMENT 'kind, namespace and name',
  `mutation` tinyint(1) NOT NULL,
  `user` varchar(255) NOT NULL,
  `execution` varchar(64) NOT NULL COMMENT 'of Orca',
  `bridge` varchar(190) NOT NULL,
  `agent` varchar(255) NOT NULL,
  `started` bigint(20) NOT NULL COMMENT 'ms',
  `waited_ms` bigint(20) NOT NULL COMMENT 'until an agent had it',
  `duration_ms` bigint(20) NOT NULL COMMENT 'all of it, as the caller sees it',
  `server_ms` bigint(20) NOT NULL COMMENT 'inside the API server',
  `outcome` varchar(32) NOT NULL,
  `reason` varchar(1024) NOT NULL,
  `begun_ms` bigint(20) NOT NULL DEFAULT -1 COMMENT 'until the agent began',
  `ended_ms` bigint(20) NOT NULL DEFAULT -1 COMMENT 'until the agent had done it',
  `digest` binary(32) DEFAULT NULL COMMENT 'SHA-256 of its manifests or command',
  PRIMARY KEY (`id`),
  KEY `started_idx` (`started`),
  KEY `account_started_idx` (`account`,`started`),
  KEY `execution_idx` (`execution`,`started`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_operation` VALUES ('00fc0ffa55d08fec6dad5666b7e85734','shop-2','get','shop/Deployment.apps web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398860','0','1','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('03fd907c2c21719560dfc392164f08f7','shop-1','get','shop/configMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398930','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('0a5210600b399470eef15e2815bbcaaf','shop-2','rehearsal','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398883','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('0c0fe6ef9a3ba616fa3fd61caab98cdd','bank-1','rehearsal','shop/Secret late','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399018','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('0cc958a36cac0193c8277ffbff5fc1a0','shop-1','rehearsal','shop/Deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398853','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('0fcd8ee66e63d06ae73c3929917a1342','shop-3','rehearsal','shop/ConfigMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398905','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('14133117a842cd5727ebd44a011b2dc5','bank-1','apply','shop/Secret late','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399023','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('18272c3130854653d4cc7198188d1301','shop-1','apply','shop/Secret database','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398832','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('18db765db2450f8e249e5698ff4d6173','shop-3','rehearsal','shop/configMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398922','1','2','0','succeeded','','2','2',NULL);
INSERT INTO `fairlead_operation` VALUES ('1df22e947897c11269006ccc4dd1d203','bank-1','rehearsal','shop/Secret x','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399005','0','0','0','failed','Invalid The Secret "x" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('257174f7b2d5ea23419351d7f70dbd86','shop-3','apply','shop/Deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398869','0','0','0','succeeded','','0','0',X'339f38e7236065f75508ee8d058b44d846f656702ff35cc410f0c4779a527079');
INSERT INTO `fairlead_operation` VALUES ('2b54d612d11414f87328b42a86dcda72','shop-3','scale','shop/deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398892','0','0','0','succeeded','','0','0',X'fa206d1c071dba90b13b49ad0dde2a50803ed0f123a77c6b38c38a705ff9f207');
INSERT INTO `fairlead_operation` VALUES ('2ed00d1438d513fb66141c2b35602421','shop-1','get','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398885','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('31e9ddb76a07b0bf7225f1698d69db30','shop-3','patch','shop/configMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398936','0','0','0','succeeded','','0','0',X'09beb99aaa36d98c41a143c86a81a13917b118d7a949367a1886c6fe6d0e975c');
INSERT INTO `fairlead_operation` VALUES ('35a88374b76bfd7907fccbb5469ede19','shop-1','apply','shop/Deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398855','0','0','0','succeeded','','0','0',X'339f38e7236065f75508ee8d058b44d846f656702ff35cc410f0c4779a527079');
INSERT INTO `fairlead_operation` VALUES ('3bd7f4345bd6fa42c76f45547a329056','shop-3','apply','shop/Secret database','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398842','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('3c0de9ffc11440bf1e22c8c6e679d916','shop-1','rehearsal','shop/ConfigMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398902','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('44ae4b2fda631d057df0854c6d7de627','bank-2','rehearsal','shop/Secret late','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399018','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('4b2569171474ab0972c5dda8fcb8ae6a','shop-3','rehearsal','shop/Deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398854','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('4e872742158d212a588bcaa6a99fcc05','shop-2','apply','shop/Deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398859','0','0','0','succeeded','','0','0',X'339f38e7236065f75508ee8d058b44d846f656702ff35cc410f0c4779a527079');
INSERT INTO `fairlead_operation` VALUES ('5eaabe1d343cc62cd7ed25bd13c50707','bank-2','apply','shop/Secret late','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399028','0','0','0','failed','Invalid The Secret "late" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('603650c5ad25bb4cd0410cdeea08207f','shop-2','rehearsal','shop/Secret database','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398826','2','3','0','succeeded','','3','3',NULL);
INSERT INTO `fairlead_operation` VALUES ('6092a014cf39554ee962f212f05ba587','shop-3','rehearsal','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398883','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('650a70db5e059a6023b34e6a721a75ed','shop-1','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398947','0','1','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('66a06974ea387b5bbf4dbcec353635ef','shop-2','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398947','0','1','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('71a403719b2755d67cfd64d07bc70188','shop-1','rehearsal','shop/configMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398921','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('794d5f70003dd17c1f55930528f995e9','shop-1','scale','shop/deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398884','0','0','0','succeeded','','0','0',X'fa206d1c071dba90b13b49ad0dde2a50803ed0f123a77c6b38c38a705ff9f207');
INSERT INTO `fairlead_operation` VALUES ('8304ecbcfac293929c159e9c65b81022','shop-test','apply','shop/Deployment web','1','ada','01JRECORDED','test-bridge','','1798247399126','-1','0','0','refused','account "shop-test" is frozen until 2027-12-26 01:09:59 UTC by admin.tokenFile, nothing was changed: year\'s end','-1','-1',X'339f38e7236065f75508ee8d058b44d846f656702ff35cc410f0c4779a527079');
INSERT INTO `fairlead_operation` VALUES ('89e8e7d17d60989c398e2bea95ae5162','shop-1','apply','shop/ConfigMap over-quota','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398956','0','0','0','succeeded','','0','0',X'4d3c122474fac16513658ec9bbf7efae59f767e4328f2cccdae2d227ca52ae89');
INSERT INTO `fairlead_operation` VALUES ('8a33e96030fe020ea6ca93f038a5542e','bank-3','apply','shop/Secret late','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399028','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('8fbffd5fe174f7c9159e6230337bbe9f','bank-3','rehearsal','shop/Secret x','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399006','0','0','0','failed','Invalid The Secret "x" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('9a8dd7e94056259fd489376acd80c942','shop-1','apply','shop/ConfigMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398906','0','0','0','succeeded','','0','0',X'e36124256e8fa27757856ef2088b5230c436ace06596566cfa4e44dcc8d9e95e');
INSERT INTO `fairlead_operation` VALUES ('9d67d62c66fc4c064d51cbdc5fdc7f26','shop-3','apply','shop/ConfigMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398914','0','0','0','succeeded','','0','0',X'e36124256e8fa27757856ef2088b5230c436ace06596566cfa4e44dcc8d9e95e');
INSERT INTO `fairlead_operation` VALUES ('9ee6d05c015a0658780f678be66ac4f8','bank-2','rehearsal','shop/Secret x','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399006','0','0','0','failed','Invalid The Secret "x" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('9f45d2128eeeaf07f731caa2dc82641a','shop-2','scale','shop/deployment web','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398886','0','0','0','succeeded','','0','0',X'fa206d1c071dba90b13b49ad0dde2a50803ed0f123a77c6b38c38a705ff9f207');
INSERT INTO `fairlead_operation` VALUES ('a4ff08fccf8795190a1447af4d3df889','bank-3','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398982','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('a775d042ec8ac91f5f56a17c1859c320','shop-1','rehearsal','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398883','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('abf6e57969c342aea54be0131f78db1f','shop-2','rehearsal','shop/configMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398922','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('b49b8053a1b640a203b74ac396c94fec','shop-3','rehearsal','shop/Secret database','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398826','2','3','0','succeeded','','2','2',NULL);
INSERT INTO `fairlead_operation` VALUES ('b6f2d818a52a382f0add6e98f62ef390','shop-2','get','shop/configMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398932','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('bc944393efca5e4e817091199f3160b6','shop-2','rehearsal','shop/Deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398854','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('c3179c83ad45f2f3bc1b18ce53f0ef86','shop-2','rehearsal','shop/ConfigMap patched','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398903','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('c5f76cc88082e02a56ca8e5aca278843','shop-2','apply','shop/ConfigMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398907','0','0','0','succeeded','','0','0',X'e36124256e8fa27757856ef2088b5230c436ace06596566cfa4e44dcc8d9e95e');
INSERT INTO `fairlead_operation` VALUES ('c6bd43b948b68526e037af6b39a243a3','shop-2','patch','shop/configMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398932','0','0','0','succeeded','','0','0',X'09beb99aaa36d98c41a143c86a81a13917b118d7a949367a1886c6fe6d0e975c');
INSERT INTO `fairlead_operation` VALUES ('ce02d4478c47bed2890eb5393a22d3d4','shop-3','apply','shop/ConfigMap over-quota','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398967','0','0','0','failed','Forbidden configmaps "over-quota" is forbidden: exceeded quota: resources','0','0',X'4d3c122474fac16513658ec9bbf7efae59f767e4328f2cccdae2d227ca52ae89');
INSERT INTO `fairlead_operation` VALUES ('d957864ec510f571e96ca2e5d3d47f59','bank-3','rehearsal','shop/Secret late','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399018','3','3','0','succeeded','','3','3',NULL);
INSERT INTO `fairlead_operation` VALUES ('de88d1e2ae2fe2e70adb5dee290769a3','shop-1','patch','shop/configMap patched','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398929','0','0','0','succeeded','','0','0',X'09beb99aaa36d98c41a143c86a81a13917b118d7a949367a1886c6fe6d0e975c');
INSERT INTO `fairlead_operation` VALUES ('e4e0e4e21d77d7042fb9bbe099a65516','bank-2','apply','shop/ConfigMap over-quota','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398991','0','0','0','failed','Forbidden configmaps "over-quota" is forbidden: exceeded quota: resources','0','0',X'4d3c122474fac16513658ec9bbf7efae59f767e4328f2cccdae2d227ca52ae89');
INSERT INTO `fairlead_operation` VALUES ('e63b7642a5f373748d4817ce570edd93','shop-2','get','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398887','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('e8add899794dd8c52a18c67e9e092188','shop-2','apply','shop/Secret database','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398838','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('eaecf5d682afb446b3646b3075515072','bank-1','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398982','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('eb01a78e89daa8ada31401453257cfd0','bank-1','apply','shop/ConfigMap over-quota','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398985','0','0','0','succeeded','','0','0',X'4d3c122474fac16513658ec9bbf7efae59f767e4328f2cccdae2d227ca52ae89');
INSERT INTO `fairlead_operation` VALUES ('eb64af54028f1d0f4eded9ff11fb2b68','shop-1','rehearsal','shop/Secret database','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398826','2','3','0','succeeded','','3','3',NULL);
INSERT INTO `fairlead_operation` VALUES ('eb73bbe2d9864b3316141b8896808a88','shop-2','apply','shop/ConfigMap over-quota','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398959','1','2','0','succeeded','','1','1',X'4d3c122474fac16513658ec9bbf7efae59f767e4328f2cccdae2d227ca52ae89');
INSERT INTO `fairlead_operation` VALUES ('ee74f9b02857de55b1410f5dee118605','shop-3','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398953','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('ee88090ea86a9121d6fe6728de174231','bank-2','rehearsal','shop/ConfigMap over-quota','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398982','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('f65f65682aa5e37f4e28df4e2938e4b7','shop-1','get','shop/deployment web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399127','0','0','0','succeeded','','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('fb5c78d6507ab5c2847d0b365e9cbd16','shop-1','apply','shop/Secret x','1','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247399128','0','0','0','failed','Invalid The Secret "x" is invalid: patch: Invalid value: "{\\"data\\":{\\"other\\":\\"not base64\\"},\\"stringData\\":{\\"password\\":\\"PLANTED-SECRET-VALUE\\"}}": illegal base64 data','0','0',NULL);
INSERT INTO `fairlead_operation` VALUES ('fcce4254a2f615e1ac11e42ab40f4098','shop-1','get','shop/Deployment.apps web','0','ada','01JRECORDED','test-bridge','agent-shop-1-1.0b877b0e855b95b97e1f090f5959ccf5','1798247398856','0','0','0','succeeded','','0','0',NULL);
DROP TABLE IF EXISTS `fairlead_pause`;
CREATE TABLE `fairlead_pause` (
  `account` varchar(90) NOT NULL,
  `since` bigint(20) NOT NULL COMMENT 'ms',
  `why` varchar(32) NOT NULL DEFAULT '' COMMENT 'armory: the Armory Scale Agent has it; empty: somebody wants it',
  PRIMARY KEY (`account`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_pause` VALUES ('edge','1798247398541','');
DROP TABLE IF EXISTS `fairlead_refused`;
CREATE TABLE `fairlead_refused` (
  `bridge` varchar(190) NOT NULL,
  `identity` varchar(255) NOT NULL COMMENT 'of the agent',
  `account` varchar(190) NOT NULL COMMENT 'as the agent names it, cut off',
  `agent` varchar(255) NOT NULL,
  `reason` varchar(2048) NOT NULL,
  `since` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`bridge`,`identity`,`account`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_refused` VALUES ('test-bridge','token 733647817f4f','former','agent-1','account "former" was released to Clouddriver\'s own polling; "fairlead account resume former" takes it back','1798247398560');
DROP TABLE IF EXISTS `fairlead_release`;
CREATE TABLE `fairlead_release` (
  `account` varchar(90) NOT NULL,
  `since` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`account`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_release` VALUES ('former','1798247398559');
DROP TABLE IF EXISTS `fairlead_scan`;
CREATE TABLE `fairlead_scan` (
  `source` varchar(16) NOT NULL COMMENT 'stored or configured',
  `bridge` varchar(190) NOT NULL,
  `until` bigint(20) NOT NULL COMMENT 'ms; of the turn',
  `at` bigint(20) NOT NULL COMMENT 'ms; of what was found, 0: nothing yet',
  `found` mediumtext NOT NULL COMMENT 'JSON, without credentials',
  PRIMARY KEY (`source`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_schema`;
CREATE TABLE `fairlead_schema` (
  `id` bigint(20) unsigned NOT NULL AUTO_INCREMENT,
  `version_id` bigint(20) NOT NULL,
  `is_applied` tinyint(1) NOT NULL,
  `tstamp` datetime DEFAULT current_timestamp(),
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=25 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci;
INSERT INTO `fairlead_schema` VALUES ('1','0','1','2026-12-26 01:09:56');
INSERT INTO `fairlead_schema` VALUES ('2','1','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('3','5','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('4','6','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('5','7','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('6','8','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('7','9','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('8','13','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('9','14','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('10','15','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('11','16','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('12','17','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('13','18','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('14','19','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('15','20','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('16','21','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('17','22','1','2026-12-26 01:09:57');
INSERT INTO `fairlead_schema` VALUES ('18','23','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('19','24','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('20','25','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('21','26','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('22','27','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('23','28','1','2026-12-26 01:09:58');
INSERT INTO `fairlead_schema` VALUES ('24','29','1','2026-12-26 01:09:58');
DROP TABLE IF EXISTS `fairlead_secret`;
CREATE TABLE `fairlead_secret` (
  `name` varchar(64) NOT NULL,
  `sealed` varbinary(60000) NOT NULL,
  `created` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_secret` VALUES ('ca',X'02bc133b13d590a4814ad6db1a47adde56a2f90ae488b1e6f585b2e7ecfaa7b8ff8df3942d5cb8887fe3a84f539f81bd9519efee36cf0b842206f477ee7e10aff62bd50206bfb2381643913d2a14720966d12112be5b46e94d02d45518bd07e1410a76cf509e92687770a7be4485e24b23a6eeddd811901aae94dc1ea270874e6e589b3a32cb66abd408c3be05b676a5bca056d1bf8eb1cad7b9c3bd14b68bee5053ca445dda4b66fc3eaeac100f76dae50207914728bfa659752725b46703849ae6531fda16d21e50cb5da3e23e3048c991a66ea2fc0a18e59f3c5fd0ae7d3b6e90203534ae3f832e0600a38cb5dd98b14499b4584714df495198608dcada00f0d50a9bf81a1151748818303f0cccc8d61a8608d2c3bc7337eb75dcc444822f340ee50daf2a18461023cc20b8f21e89a5a1227ff0f08d83f464fe1a7c76cb696ccf9eb3a84d92931ddcbd16014ca9071c5122abb430d39932fdfb639c9162d5030ff2a5c69c3448f98375f64bbf70e1876273fd78d5308194e3c41fd68637110c611bf0b999fc2dffc877713363ace5f13bb89011b96a870afc4772723645959df1f57953b17108f07cc99abb6d0b4dff4ef1a38678d4210359eb7a07577621bc0ed70661d79c6a94aeb228e3de6a0d0129234ddbe7285cb0089f1dc9e53e5abc9d128fc41df89509118989feda9d32dac214e793a68130b3fd1b9b0dfe063e67bd1c74dfd4c874007a6a8748f50203f456c4f86ba02d2d026aa0ff6073c769dddd74b498db5651b87f11b4166ccdb27e9e6bf43dd15660b052a00416261a5fcafdbe2f30d761b660c7395fe1dcbd4988b0e1919f42730ea12bf482ff9d5c427875122f7d795de510492321096a98d9bcc534732f07a7f4250bea9aee8df4a16365f3804ecda11a4921278e2b511935b272b6c7b0b938ff54bbdbbfd2db69f8e53a966b5a1f532df0982014dd63924a8e32e83fe1c32a147ca98fef164aaa3503929ed10c710b7d40c5be74ca1c418a93e6be4b5fd12ad1dac0e2cf9d8bd55d193a8f336e0ce8e23bc05c19f1d63f25c61061084df52cd36b5cc5cad6fbd7105f0c0bbb22fdd21ed57f0d517ec4ca1b126614b4ea7855e04765c28566ff5cb0e55bcd9d700d05b46d52428ae9e0906abfa529b6dfdfba72c4af49a48a1690280797450aa7c75f729e6fad1fd8ea6e55','1798247398321');
INSERT INTO `fairlead_secret` VALUES ('receipts',X'02bc133b13fa997c22247bf8b2f02d9cb0c29f5c580ed7cd0bea05bce20876490c5dc2dfa130f41ca72bc2267229f1c50a770edd0eae84562140ed05bbc8bf068c','1798247399412');
DROP TABLE IF EXISTS `fairlead_session`;
CREATE TABLE `fairlead_session` (
  `account` varchar(90) NOT NULL,
  `session` varchar(64) NOT NULL,
  `bridge` varchar(190) NOT NULL,
  `agent` varchar(255) NOT NULL,
  `instance` varchar(255) NOT NULL,
  `since` bigint(20) NOT NULL COMMENT 'ms',
  `version` varchar(64) NOT NULL DEFAULT '',
  `capability` int(10) unsigned NOT NULL DEFAULT 0,
  PRIMARY KEY (`account`,`session`),
  KEY `bridge_idx` (`bridge`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_token`;
CREATE TABLE `fairlead_token` (
  `id` varchar(32) NOT NULL,
  `hash` binary(32) NOT NULL COMMENT 'SHA-256 of the token',
  `patterns` text NOT NULL COMMENT 'JSON list of account name patterns',
  `description` varchar(255) NOT NULL,
  `created` bigint(20) NOT NULL COMMENT 'ms',
  `expires` bigint(20) NOT NULL COMMENT 'ms; 0: never',
  `last_used` bigint(20) NOT NULL COMMENT 'ms; 0: never',
  `revoked` bigint(20) NOT NULL COMMENT 'ms; 0: not revoked',
  `uses` int(11) NOT NULL DEFAULT 0 COMMENT 'how many keys may enrol with it; 0: any number',
  `role` varchar(32) NOT NULL DEFAULT '' COMMENT 'of a person; empty: it is for agents',
  PRIMARY KEY (`id`),
  UNIQUE KEY `hash_idx` (`hash`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
INSERT INTO `fairlead_token` VALUES ('5a4e78eb8f2f',X'f9e65f03cdec08be992a9ab46f27c058f91c665cff895b836f2c641dc0faad98','["gone-*"]','given to nobody','1798247398513','0','0','1798247398532','0','');
INSERT INTO `fairlead_token` VALUES ('733647817f4f',X'729787d4c854e1777b75608bbea4fab69c6926a0358de4cba2a019cda2a03383','["*"]','','1798247398438','0','1798247401334','0','0','');
INSERT INTO `fairlead_token` VALUES ('f0d246a90d1c',X'3e6be4ea9e3bd84ef10edcbdf2e9272bccbf96bf18a4aae1b174c5841f223273','["*"]','','1798247398622','0','1798247401334','0','0','');
DROP TABLE IF EXISTS `fairlead_token_use`;
CREATE TABLE `fairlead_token_use` (
  `token` varchar(32) NOT NULL,
  `public_key` binary(32) NOT NULL COMMENT 'SHA-256 of the SubjectPublicKeyInfo',
  `agent` varchar(255) NOT NULL,
  `first_used` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`token`,`public_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_wave`;
CREATE TABLE `fairlead_wave` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `actor` varchar(255) NOT NULL COMMENT 'who began it',
  `patterns` text NOT NULL COMMENT 'JSON list, as it was asked for',
  `created` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
DROP TABLE IF EXISTS `fairlead_wave_account`;
CREATE TABLE `fairlead_wave_account` (
  `wave` bigint(20) NOT NULL,
  `account` varchar(90) NOT NULL,
  `held` varchar(90) DEFAULT NULL COMMENT 'the account until it was taken back: it is in one wave at a time',
  `intent` varchar(16) NOT NULL COMMENT 'create, store or activate: what the wave does, and so what taking back undoes',
  `prepared` tinyint(1) NOT NULL COMMENT 'its caching waits until the replaced plugin is off',
  `revision` bigint(20) NOT NULL COMMENT 'that the wave gave it; 0: the wave has not come so far',
  `note` varchar(2048) NOT NULL COMMENT 'for people',
  `changed` bigint(20) NOT NULL COMMENT 'ms',
  PRIMARY KEY (`wave`,`account`),
  UNIQUE KEY `held_idx` (`held`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
