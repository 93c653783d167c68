CREATE TABLE IF NOT EXISTS "kysely_migration" ("name" varchar(255) not null primary key, "timestamp" varchar(255) not null);
INSERT INTO kysely_migration VALUES('001','2027-01-02T02:34:58.790Z');
INSERT INTO kysely_migration VALUES('002','2027-01-08T07:36:46.867Z');
CREATE TABLE IF NOT EXISTS "kysely_migration_lock" ("id" varchar(255) not null primary key, "is_locked" integer default 0 not null);
INSERT INTO kysely_migration_lock VALUES('migration_lock',0);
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
INSERT INTO flows VALUES(3,8,3600000009000,3600259210000,1,1,'shop','allow','answered','egress','workload','shop','web','workload','shop','db',0,0,4,'tcp',80,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'','',NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,'aspNiivyqf4zq41o','kKA8EByXXUrB5B7U','',590);
INSERT INTO flows VALUES(4,8,3600000010000,3600000010000,1,0,'shop','allow','answered','egress','workload','shop','web','workload','shop','db',0,0,4,'tcp',81,NULL,NULL,'shop/db','10.96.0.5',80,NULL,NULL,NULL,'','',NULL,NULL,'','deny','default','',NULL,'no rule','ywTlh7dU91J_JzmK','RpNq2Q37o_sxRG0g','',776);
INSERT INTO flows VALUES(5,8,3600000010000,3600000010000,1,0,'shop','allow','answered','egress','workload','shop','web','external',NULL,'203.0.113.1',0,0,4,'tcp',443,NULL,NULL,NULL,NULL,NULL,'example.com',NULL,NULL,'','',NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,'J_nVOpX8cwmE3fI5','YSf-Euc-pUl61_xp','203.0.113.1/32',501);
INSERT INTO flows VALUES(6,8,3600000011000,3600000011000,1,0,'shop','allow','answered','egress','workload','shop','web','workload','shop','db',0,0,4,'tcp',82,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'','',NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,'KBhGXIuxlhTdVa0Z','Pl_7m_faPAP-0Iyo','',582);
INSERT INTO flows VALUES(7,9,3600000010000,3600000010000,2,0,'shop','deny','denied','ingress','workload','shop','web','workload','shop','db',0,0,4,'tcp',22,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'default','',NULL,NULL,'no rule',NULL,NULL,NULL,NULL,NULL,'FLN9A1TrcSd02kVD','r3QYSexS6-PS_nSJ','',645);
INSERT INTO flows VALUES(10,8,3600259219000,3600259219000,1,0,'shop','allow','answered','egress','workload','shop','web','unknown',NULL,'10.0.2.99',0,0,4,'tcp',99,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'','',NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,'RWwXjTvoiz2_z_V_','TjvJYy7fTfc8kcHO','',472);
CREATE TABLE flow_counts (
      bucket_seconds integer, flow_id bigint, bucket_ms bigint, count bigint NOT NULL,
      first_ms bigint NOT NULL, last_ms bigint NOT NULL, node_id bigint NOT NULL, is_open smallint NOT NULL,
      PRIMARY KEY (bucket_seconds, flow_id, bucket_ms)) WITHOUT ROWID;
INSERT INTO flow_counts VALUES(0,3,3600259200000,10002,3600000009000,3600259210000,1,0);
INSERT INTO flow_counts VALUES(300,10,3600259200000,1,3600259219000,3600259219000,1,0);
INSERT INTO flow_counts VALUES(86400,4,3599942400000,1,3600000010000,3600000010000,1,0);
INSERT INTO flow_counts VALUES(86400,5,3599942400000,1,3600000010000,3600000010000,1,0);
INSERT INTO flow_counts VALUES(86400,6,3599942400000,1,3600000011000,3600000011000,1,0);
INSERT INTO flow_counts VALUES(86400,7,3599942400000,7,3600000010000,3600000010000,2,0);
CREATE TABLE flow_ends (
      flow_id bigint, side text, serial integer, label_set_id text, first_ms bigint NOT NULL, last_ms bigint NOT NULL,
      address text NOT NULL, pod text, node text, pod_details text,
      PRIMARY KEY (flow_id, side, serial)) WITHOUT ROWID;
INSERT INTO flow_ends VALUES(3,'destination',0,'FlH2mAVYjY3xaefU',3600000009000,3600259210000,'10.0.2.2','db-0','b','{"labels":{}}');
INSERT INTO flow_ends VALUES(3,'destination',1,'Y74Gi61KBzr948j7',3600000009000,3600000009000,'10.0.2.2','db-0','b','{"labels":{}}');
INSERT INTO flow_ends VALUES(3,'source',0,'SwgHJ7J16KYpz1Wt',3600000009000,3600259210000,'10.0.1.2','web-1','a','{"labels":{}}');
INSERT INTO flow_ends VALUES(4,'destination',0,'FlH2mAVYjY3xaefU',3600000010000,3600000010000,'10.0.2.2','db-0','b','{"labels":{}}');
INSERT INTO flow_ends VALUES(4,'source',0,'SwgHJ7J16KYpz1Wt',3600000010000,3600000010000,'10.0.1.2','web-1','a','{"labels":{}}');
INSERT INTO flow_ends VALUES(5,'destination',0,NULL,3600000010000,3600000010000,'203.0.113.1',NULL,NULL,NULL);
INSERT INTO flow_ends VALUES(5,'source',0,'SwgHJ7J16KYpz1Wt',3600000010000,3600000010000,'10.0.1.2','web-1','a','{"labels":{}}');
INSERT INTO flow_ends VALUES(6,'destination',0,'FlH2mAVYjY3xaefU',3600000011000,3600000011000,'10.0.2.2','db-0','b','{"labels":{}}');
INSERT INTO flow_ends VALUES(6,'source',0,'SwgHJ7J16KYpz1Wt',3600000011000,3600000011000,'10.0.1.2','web-1','a','{"labels":{}}');
INSERT INTO flow_ends VALUES(7,'destination',0,'FlH2mAVYjY3xaefU',3600000010000,3600000010000,'10.0.2.2','db-0','b','{"labels":{}}');
INSERT INTO flow_ends VALUES(7,'source',0,'SwgHJ7J16KYpz1Wt',3600000010000,3600000010000,'10.0.1.2','web-1','a','{"labels":{}}');
INSERT INTO flow_ends VALUES(10,'destination',0,NULL,3600259219000,3600259219000,'10.0.2.99',NULL,NULL,NULL);
INSERT INTO flow_ends VALUES(10,'source',0,'SwgHJ7J16KYpz1Wt',3600259219000,3600259219000,'10.0.1.2','web-1','a','{"labels":{}}');
CREATE TABLE isolating_policies (
      flow_id bigint, is_staged smallint, ordinal smallint, policy text NOT NULL,
      PRIMARY KEY (flow_id, is_staged, ordinal)) WITHOUT ROWID;
INSERT INTO isolating_policies VALUES(4,1,0,'KubernetesNetworkPolicy/shop/db');
INSERT INTO isolating_policies VALUES(7,0,0,'KubernetesNetworkPolicy/shop/db');
CREATE TABLE denial_periods (
      flow_id bigint, first_ms bigint, last_ms bigint NOT NULL, count bigint NOT NULL,
      PRIMARY KEY (flow_id, first_ms)) WITHOUT ROWID;
INSERT INTO denial_periods VALUES(4,3600000010000,3600000010000,1);
INSERT INTO denial_periods VALUES(7,3600000010000,3600000010000,7);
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
INSERT INTO leases VALUES('aLHbwgBgKPTBB7px','namespace','shop','shop','',NULL,NULL,0,0,0,0,3600259220000,3600000000000,3600259218000,3600259220000,NULL,NULL,NULL,NULL,'{"namespaceLabels":{"team":"a"}}');
CREATE TABLE service_addresses (
      lease_id text, address text, precedence smallint, PRIMARY KEY (lease_id, address, precedence)) WITHOUT ROWID;
CREATE TABLE changes (
      kind text, name text, at_ms bigint, namespace text NOT NULL, description text NOT NULL,
      PRIMARY KEY (kind, name, at_ms)) WITHOUT ROWID;
CREATE TABLE nodes (
      id integer PRIMARY KEY, name text NOT NULL UNIQUE, expected_from_ms bigint NOT NULL, uploaded_ms bigint NOT NULL,
      complete_ms bigint NOT NULL, streams text NOT NULL);
INSERT INTO nodes VALUES(1,'a',3600000000000,3600259220000,3600258920000,'[["",1],["last",7]]');
INSERT INTO nodes VALUES(2,'b',3600000000000,3600259200000,3600258900000,'[["",5]]');
CREATE TABLE gaps (
      node text NOT NULL, namespace text, kind text NOT NULL, from_ms bigint NOT NULL, to_ms bigint NOT NULL,
      lost_ms bigint NOT NULL, message text NOT NULL);
INSERT INTO gaps VALUES('b',NULL,'lost-events',3600000002000,3600000008000,6000,'Lost');
CREATE TABLE budgets (
      id integer PRIMARY KEY, flow_count integer NOT NULL, max_flows integer NOT NULL, size_bytes bigint NOT NULL,
      name text NOT NULL UNIQUE, owner text NOT NULL);
INSERT INTO budgets VALUES(8,5,100000,2921,'shop: answered, from namespace shop','shop');
INSERT INTO budgets VALUES(9,1,2500,645,'shop: denied, from its pods','shop');
CREATE TABLE record_state (
      id integer PRIMARY KEY, created_ms bigint NOT NULL, start_ms bigint, first_watch_ms bigint, lost_from_ms bigint,
      cleaned_ms bigint NOT NULL, next_id bigint NOT NULL, is_importing smallint NOT NULL);
INSERT INTO record_state VALUES(1,3600000000000,3600000000000,3600000000000,NULL,3600259200000,11,0);
CREATE TABLE watch_periods (from_ms bigint NOT NULL, to_ms bigint NOT NULL);
INSERT INTO watch_periods VALUES(3600000000000,3600259286000);
CREATE TABLE pending_reports (
      id text PRIMARY KEY, node text NOT NULL, first_ms bigint NOT NULL, due_ms bigint NOT NULL,
      size_bytes integer NOT NULL, report text NOT NULL);
CREATE TABLE hourly_coverage (
      namespace text, hour_ms bigint, running_ms bigint NOT NULL, observed_ms bigint NOT NULL,
      PRIMARY KEY (namespace, hour_ms)) WITHOUT ROWID;
INSERT INTO hourly_coverage VALUES('shop',3600000000000,3600000,3594000);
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
