CREATE TABLE IF NOT EXISTS "kysely_migration" ("name" varchar(255) not null primary key, "timestamp" varchar(255) not null);
INSERT INTO kysely_migration VALUES('001','2027-01-02T02:34:58.790Z');
INSERT INTO kysely_migration VALUES('002','2027-01-08T07:36:46.867Z');
CREATE TABLE IF NOT EXISTS "kysely_migration_lock" ("id" varchar(255) not null primary key, "is_locked" integer default 0 not null);
INSERT INTO kysely_migration_lock VALUES('migration_lock',0);
CREATE TABLE IF NOT EXISTS "legacy_meta" (id text PRIMARY KEY, json text);
CREATE TABLE IF NOT EXISTS "legacy_tenures" (id text PRIMARY KEY, claim text, node text, namespace text, run_ms double precision, until_ms double precision, traits text, json text);
CREATE TABLE IF NOT EXISTS "legacy_traits" (id text PRIMARY KEY, namespace text, seen_ms double precision, json text);
CREATE TABLE IF NOT EXISTS "legacy_ledgers" (id text PRIMARY KEY, to_ms double precision, json text);
INSERT INTO legacy_ledgers VALUES('a',3600259220000.0,'{"fromMs":3600000000000,"toMs":3600259220000,"streams":[["",1],["last",7]],"gaps":[]}');
INSERT INTO legacy_ledgers VALUES('b',3600259200000.0,'{"fromMs":3600000000000,"toMs":3600259200000,"streams":[["",5]],"gaps":[{"kind":"lost-events","fromMs":3600000002000,"toMs":3600000008000,"message":"Lost","lostMs":6000}]}');
CREATE TABLE IF NOT EXISTS "legacy_flows" (id text PRIMARY KEY, namespace text, peer_namespace text, account text, opener text, pool text, verdict text, last_ms double precision, source text, destination text, json text);
INSERT INTO legacy_flows VALUES('6bDJ3LV1Ll6kWSIz','shop','shop','g4wrmWdpZEbabjQn','shopkZussHbV',NULL,'allow',3600259210000.0,'SwgHJ7J16KYpz1Wt','FlH2mAVYjY3xaefU','{"direction":"egress","ipVersion":4,"protocol":"tcp","port":80,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":10002,"answered":1,"firstMs":3600000009000,"lastMs":3600259210000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa","earlier":[["Y74Gi61KBzr948j7",3600000009000]]},"node":"a","open":0}');
INSERT INTO legacy_flows VALUES('0L1Cd1NX-3TFX4Ov','shop','shop','g4wrmWdpZEbabjQn','shopkZussHbV',NULL,'allow',3600000010000.0,'SwgHJ7J16KYpz1Wt','FlH2mAVYjY3xaefU','{"direction":"egress","ipVersion":4,"protocol":"tcp","port":81,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600000010000,"lastMs":3600000010000,"staged":{"verdict":"deny","tier":"default","policy":"","rule":null,"by":"no rule","isolatedBy":["KubernetesNetworkPolicy/shop/db"]},"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"service":{"address":"10.96.0.5","port":80,"name":"shop/db"},"node":"a","open":0}');
INSERT INTO legacy_flows VALUES('TwmynUANWiyKDmwI 203.0.113.1/32','shop',NULL,'g4wrmWdpZEbabjQn','shopkZussHbV','TwmynUANWiyKDmwI','allow',3600000010000.0,'SwgHJ7J16KYpz1Wt',NULL,'{"direction":"egress","ipVersion":4,"protocol":"tcp","port":443,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":0,"answered":1,"firstMs":3600000010000,"lastMs":3600000010000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"external","name":"203.0.113.1","address":"203.0.113.1"},"domain":"example.com","node":"a","open":1}');
INSERT INTO legacy_flows VALUES('IhF69ULxxteS7x5f','shop','shop','g4wrmWdpZEbabjQn','shopkZussHbV',NULL,'allow',3600000011000.0,'SwgHJ7J16KYpz1Wt','FlH2mAVYjY3xaefU','{"direction":"egress","ipVersion":4,"protocol":"tcp","port":82,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600000011000,"lastMs":3600000011000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"node":"a","open":0}');
INSERT INTO legacy_flows VALUES('8_FdqS7MgLAj0a53','shop','shop','7ASvvb52BaqRbo_v','shopkZussHbV',NULL,'deny',3600000010000.0,'SwgHJ7J16KYpz1Wt','FlH2mAVYjY3xaefU','{"direction":"ingress","ipVersion":4,"protocol":"tcp","port":22,"decision":{"verdict":"deny","tier":"default","policy":"","rule":null,"by":"no rule","isolatedBy":["KubernetesNetworkPolicy/shop/db"]},"count":7,"answered":0,"firstMs":3600000010000,"lastMs":3600000010000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"node":"b","open":0}');
CREATE TABLE IF NOT EXISTS "legacy_waiting" (id text PRIMARY KEY, due_ms double precision, size integer, json text);
INSERT INTO legacy_waiting VALUES('d7e0cc2d-a791-444a-83cc-30bf60491442',3600259221500.0,555,'{"node":"a","stream":"last","sequence":7,"isAuthenticated":true,"sentMs":0,"fromMs":3600000000000,"toMs":3600259220000,"trustedResolvers":[],"flows":[{"direction":"egress","source":{"address":"10.0.1.2","peer":{"kind":"workload","namespace":"shop","name":"web","pod":"web-1","labels":{"app":"web"},"address":"10.0.1.2"}},"destination":{"address":"10.0.2.99"},"ipVersion":4,"protocol":"tcp","port":99,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600259219000,"lastMs":3600259219000}],"gaps":[]}');
CREATE TABLE IF NOT EXISTS "legacy_coverage" (id text PRIMARY KEY, namespace text, hour_ms double precision, running_ms double precision, observed_ms double precision);
INSERT INTO legacy_coverage VALUES('3600000000000 shop','shop',3600000000000.0,3600000.0,3594000.0);
CREATE TABLE flows (
      id integer PRIMARY KEY, budget_id bigint NOT NULL, first_ms bigint NOT NULL, last_ms bigint NOT NULL, node_id bigint NOT NULL,
      has_several_label_sets smallint NOT NULL,
      namespace text NOT NULL, verdict text NOT NULL, outcome text NOT NULL, direction text NOT NULL,
      source_kind text NOT NULL, source_namespace text, source_name text NOT NULL,
      destination_kind text NOT NULL, destination_namespace text, destination_name text NOT NULL,
      is_own_node smallint NOT NULL, is_unverified smallint NOT NULL,
      ip_version smallint NOT NULL, protocol text NOT NULL, port integer, icmp_type integer, icmp_code integer,
      service_name text, service_address text, service_port integer, domain text, domain_reason text, logged_by text,
      tier text NOT NULL, policy text NOT NULL, rule_index integer, built_in_rule text, cause text NOT NULL,
      staged_verdict text, staged_tier text, staged_policy text, staged_rule_index integer, staged_cause text,
      connection_hash text NOT NULL, variant_hash text NOT NULL, outside_network text NOT NULL,
      size_bytes integer NOT NULL);
CREATE TABLE flow_counts (
      bucket_seconds integer, flow_id bigint, bucket_ms bigint, count bigint NOT NULL,
      first_ms bigint NOT NULL, last_ms bigint NOT NULL, node_id bigint NOT NULL, is_open smallint NOT NULL,
      PRIMARY KEY (bucket_seconds, flow_id, bucket_ms)) WITHOUT ROWID;
CREATE TABLE flow_ends (
      flow_id bigint, side text, serial integer, label_set_id text, first_ms bigint NOT NULL, last_ms bigint NOT NULL,
      address text NOT NULL, pod text, node text, pod_details text,
      PRIMARY KEY (flow_id, side, serial)) WITHOUT ROWID;
CREATE TABLE isolating_policies (
      flow_id bigint, is_staged smallint, ordinal smallint, policy text NOT NULL,
      PRIMARY KEY (flow_id, is_staged, ordinal)) WITHOUT ROWID;
CREATE TABLE denial_periods (
      flow_id bigint, first_ms bigint, last_ms bigint NOT NULL, count bigint NOT NULL,
      PRIMARY KEY (flow_id, first_ms)) WITHOUT ROWID;
CREATE TABLE label_sets (
      id text PRIMARY KEY, namespace text NOT NULL, workload text NOT NULL, seen_ms bigint NOT NULL,
      service_account text, named_ports text, labels text);
INSERT INTO label_sets VALUES('SwgHJ7J16KYpz1Wt','shop','web',3600000000000,NULL,NULL,'{"app":"web"}');
INSERT INTO label_sets VALUES('FlH2mAVYjY3xaefU','shop','db',3600000000000,NULL,NULL,'{"app":"db"}');
INSERT INTO label_sets VALUES('Y74Gi61KBzr948j7','shop','',3600003600000,NULL,NULL,'{"app":"db","role":"replica"}');
CREATE TABLE leases (
      id text PRIMARY KEY, kind text NOT NULL, name text NOT NULL, namespace text NOT NULL, node text NOT NULL,
      address text, uid_hash bigint,
      is_mirror smallint NOT NULL, is_terminating smallint NOT NULL, is_unchecked smallint NOT NULL,
      from_ms bigint NOT NULL, until_ms bigint NOT NULL,
      certain_from_ms bigint NOT NULL, certain_until_ms bigint NOT NULL,
      missed_ms bigint, previous_holder_ms bigint, next_holder_ms bigint,
      running_from_ms bigint, label_set_id text, details text NOT NULL);
INSERT INTO leases VALUES('Rp3eg5HCleEzMi9A','node','a','','a',NULL,NULL,0,0,0,0,8640000000000000,3600000000000,8640000000000000,3600000000000,NULL,NULL,0,NULL,'{}');
INSERT INTO leases VALUES('znNas5p431jwaLof','node','a','','a','192.168.0.1',NULL,0,0,0,0,8640000000000000,3600000000000,8640000000000000,3600000000000,NULL,NULL,NULL,NULL,'{}');
INSERT INTO leases VALUES('dfWDEWL7Z_m8Zr-j','node','b','','b',NULL,NULL,0,0,0,0,8640000000000000,3600000000000,8640000000000000,3600000000000,NULL,NULL,0,NULL,'{}');
INSERT INTO leases VALUES('ZWzKdf-raj9uM39B','node','b','','b','192.168.0.2',NULL,0,0,0,0,8640000000000000,3600000000000,8640000000000000,3600000000000,NULL,NULL,NULL,NULL,'{}');
INSERT INTO leases VALUES('ecnnr1NDtY1B-kKA','pod','shop/web-1','shop','a',NULL,NULL,0,0,0,3599913600000,8640000000000000,3599913900000,8640000000000000,3600000000000,NULL,NULL,3599913600000,'SwgHJ7J16KYpz1Wt','{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"web","namespace":"shop","address":"","pod":"web-1","node":"a","labels":{},"labelSetId":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"}}]}');
INSERT INTO leases VALUES('cFXGTruPc7wNHDfE','pod','shop/web-1','shop','a','10.0.1.2',NULL,0,0,0,3599913600000,8640000000000000,3599913900000,8640000000000000,3600000000000,NULL,NULL,NULL,'SwgHJ7J16KYpz1Wt','{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"web","namespace":"shop","address":"","pod":"web-1","node":"a","labels":{},"labelSetId":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"}}]}');
INSERT INTO leases VALUES('BKXTdy2p4C3QqN2w','pod','shop/db-0','shop','b',NULL,NULL,0,0,0,3599913600000,8640000000000000,3599913900000,8640000000000000,3600000000000,NULL,NULL,3599913600000,'FlH2mAVYjY3xaefU','{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"db","namespace":"shop","address":"","pod":"db-0","node":"b","labels":{},"labelSetId":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"}}]}');
INSERT INTO leases VALUES('E85nKdrwWfSK_0Gi','pod','shop/db-0','shop','b','10.0.2.2',NULL,0,0,0,3599913600000,8640000000000000,3599913900000,8640000000000000,3600000000000,NULL,NULL,NULL,'FlH2mAVYjY3xaefU','{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"db","namespace":"shop","address":"","pod":"db-0","node":"b","labels":{},"labelSetId":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"}}]}');
INSERT INTO leases VALUES('aLHbwgBgKPTBB7px','namespace','shop','shop','',NULL,NULL,0,0,0,0,8640000000000000,3600000000000,8640000000000000,3600000000000,NULL,NULL,NULL,NULL,'{"namespaceLabels":{"team":"a"}}');
CREATE TABLE service_addresses (
      lease_id text, address text, precedence smallint, PRIMARY KEY (lease_id, address, precedence)) WITHOUT ROWID;
CREATE TABLE changes (
      kind text, name text, at_ms bigint, namespace text NOT NULL, description text NOT NULL,
      PRIMARY KEY (kind, name, at_ms)) WITHOUT ROWID;
CREATE TABLE nodes (
      id integer PRIMARY KEY, name text NOT NULL UNIQUE, expected_from_ms bigint NOT NULL, uploaded_ms bigint NOT NULL,
      complete_ms bigint NOT NULL, streams text NOT NULL);
CREATE TABLE gaps (
      node text NOT NULL, namespace text, kind text NOT NULL, from_ms bigint NOT NULL, to_ms bigint NOT NULL,
      lost_ms bigint NOT NULL, message text NOT NULL);
CREATE TABLE budgets (
      id integer PRIMARY KEY, flow_count integer NOT NULL, max_flows integer NOT NULL, size_bytes bigint NOT NULL,
      name text NOT NULL UNIQUE, owner text NOT NULL);
CREATE TABLE record_state (
      id integer PRIMARY KEY, created_ms bigint NOT NULL, start_ms bigint, first_watch_ms bigint, lost_from_ms bigint,
      cleaned_ms bigint NOT NULL, next_id bigint NOT NULL, is_importing smallint NOT NULL);
INSERT INTO record_state VALUES(1,3600000000000,3600000000000,3600000000000,NULL,3600259200000,1,1);
CREATE TABLE watch_periods (from_ms bigint NOT NULL, to_ms bigint NOT NULL);
INSERT INTO watch_periods VALUES(3600000000000,3600259220000);
CREATE TABLE pending_reports (
      id text PRIMARY KEY, node text NOT NULL, first_ms bigint NOT NULL, due_ms bigint NOT NULL,
      size_bytes integer NOT NULL, report text NOT NULL);
CREATE TABLE hourly_coverage (
      namespace text, hour_ms bigint, running_ms bigint NOT NULL, observed_ms bigint NOT NULL,
      PRIMARY KEY (namespace, hour_ms)) WITHOUT ROWID;
CREATE INDEX tenures_claim ON "legacy_tenures" (claim);
CREATE INDEX tenures_namespace ON "legacy_tenures" (namespace) WHERE namespace IS NOT NULL;
CREATE INDEX flows_namespace ON "legacy_flows" (namespace);
CREATE INDEX flows_peer ON "legacy_flows" (peer_namespace);
CREATE INDEX flows_account ON "legacy_flows" (account);
CREATE INDEX flows_pool ON "legacy_flows" (pool) WHERE pool IS NOT NULL;
CREATE INDEX coverage_namespace ON "legacy_coverage" (namespace);
CREATE UNIQUE INDEX flows_by_hash ON flows (connection_hash, variant_hash, outside_network);
CREATE INDEX flows_by_source ON flows (source_namespace);
CREATE INDEX flows_by_destination ON flows (destination_namespace);
CREATE INDEX flows_by_budget ON flows (budget_id);
CREATE INDEX denied_flows ON flows (id) WHERE verdict = 'deny';
CREATE INDEX leases_by_address ON leases (address) WHERE address IS NOT NULL;
CREATE INDEX leases_by_name ON leases (kind, name) WHERE address IS NULL;
CREATE INDEX ended_leases ON leases (until_ms) WHERE until_ms < 8640000000000000;
CREATE INDEX running_leases ON leases (namespace, node, running_from_ms, until_ms, label_set_id)
      WHERE running_from_ms IS NOT NULL;
CREATE INDEX service_addresses_by_address ON service_addresses (address);
CREATE INDEX changes_by_namespace ON changes (namespace, at_ms);
CREATE INDEX gaps_by_node ON gaps (node, namespace);
