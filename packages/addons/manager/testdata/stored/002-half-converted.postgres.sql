CREATE TABLE public.budgets (
    id bigint NOT NULL,
    flow_count integer NOT NULL,
    max_flows integer NOT NULL,
    size_bytes bigint NOT NULL,
    name text NOT NULL,
    owner text NOT NULL
);
CREATE TABLE public.changes (
    kind text NOT NULL,
    name text NOT NULL,
    at_ms bigint NOT NULL,
    namespace text NOT NULL,
    description text NOT NULL
);
CREATE TABLE public.denial_periods (
    flow_id bigint NOT NULL,
    first_ms bigint NOT NULL,
    last_ms bigint NOT NULL,
    count bigint NOT NULL
);
CREATE TABLE public.flow_counts (
    bucket_seconds integer NOT NULL,
    flow_id bigint NOT NULL,
    bucket_ms bigint NOT NULL,
    count bigint NOT NULL,
    first_ms bigint NOT NULL,
    last_ms bigint NOT NULL,
    node_id bigint NOT NULL,
    is_open smallint NOT NULL
);
CREATE TABLE public.flow_ends (
    flow_id bigint NOT NULL,
    side text NOT NULL,
    serial integer NOT NULL,
    label_set_id text,
    first_ms bigint NOT NULL,
    last_ms bigint NOT NULL,
    address text NOT NULL,
    pod text,
    node text,
    pod_details text
);
CREATE TABLE public.flows (
    id bigint NOT NULL,
    budget_id bigint NOT NULL,
    first_ms bigint NOT NULL,
    last_ms bigint NOT NULL,
    node_id bigint NOT NULL,
    has_several_label_sets smallint NOT NULL,
    namespace text NOT NULL,
    verdict text NOT NULL,
    outcome text NOT NULL,
    direction text NOT NULL,
    source_kind text NOT NULL,
    source_namespace text,
    source_name text NOT NULL,
    destination_kind text NOT NULL,
    destination_namespace text,
    destination_name text NOT NULL,
    is_own_node smallint NOT NULL,
    is_unverified smallint NOT NULL,
    ip_version smallint NOT NULL,
    protocol text NOT NULL,
    port integer,
    icmp_type integer,
    icmp_code integer,
    service_name text,
    service_address text,
    service_port integer,
    domain text,
    domain_reason text,
    logged_by text,
    tier text NOT NULL,
    policy text NOT NULL,
    rule_index integer,
    built_in_rule text,
    cause text NOT NULL,
    staged_verdict text,
    staged_tier text,
    staged_policy text,
    staged_rule_index integer,
    staged_cause text,
    connection_hash text NOT NULL,
    variant_hash text NOT NULL,
    outside_network text NOT NULL,
    size_bytes integer NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE public.gaps (
    node text NOT NULL,
    namespace text,
    kind text NOT NULL,
    from_ms bigint NOT NULL,
    to_ms bigint NOT NULL,
    lost_ms bigint NOT NULL,
    message text NOT NULL
);
CREATE TABLE public.hourly_coverage (
    namespace text NOT NULL,
    hour_ms bigint NOT NULL,
    running_ms bigint NOT NULL,
    observed_ms bigint NOT NULL
);
CREATE TABLE public.isolating_policies (
    flow_id bigint NOT NULL,
    is_staged smallint NOT NULL,
    ordinal smallint NOT NULL,
    policy text NOT NULL
);
CREATE TABLE public.kysely_migration (
    name character varying(255) NOT NULL,
    "timestamp" character varying(255) NOT NULL
);
CREATE TABLE public.kysely_migration_lock (
    id character varying(255) NOT NULL,
    is_locked integer DEFAULT 0 NOT NULL
);
CREATE TABLE public.label_sets (
    id text NOT NULL,
    namespace text NOT NULL,
    workload text NOT NULL,
    seen_ms bigint NOT NULL,
    service_account text,
    named_ports text,
    labels text
);
CREATE TABLE public.leases (
    id text NOT NULL,
    kind text NOT NULL,
    name text NOT NULL,
    namespace text NOT NULL,
    node text NOT NULL,
    address text,
    uid_hash bigint,
    is_mirror smallint NOT NULL,
    is_terminating smallint NOT NULL,
    is_unchecked smallint NOT NULL,
    from_ms bigint NOT NULL,
    until_ms bigint NOT NULL,
    certain_from_ms bigint NOT NULL,
    certain_until_ms bigint NOT NULL,
    missed_ms bigint,
    previous_holder_ms bigint,
    next_holder_ms bigint,
    running_from_ms bigint,
    label_set_id text,
    details text NOT NULL
);
CREATE TABLE public.legacy_coverage (
    id text NOT NULL,
    namespace text,
    hour_ms double precision,
    running_ms double precision,
    observed_ms double precision
);
CREATE TABLE public.legacy_flows (
    id text NOT NULL,
    namespace text,
    peer_namespace text,
    account text,
    opener text,
    pool text,
    verdict text,
    last_ms double precision,
    source text,
    destination text,
    json text
);
CREATE TABLE public.legacy_ledgers (
    id text NOT NULL,
    to_ms double precision,
    json text
);
CREATE TABLE public.legacy_meta (
    id text NOT NULL,
    json text
);
CREATE TABLE public.legacy_tenures (
    id text NOT NULL,
    claim text,
    node text,
    namespace text,
    run_ms double precision,
    until_ms double precision,
    traits text,
    json text
);
CREATE TABLE public.legacy_traits (
    id text NOT NULL,
    namespace text,
    seen_ms double precision,
    json text
);
CREATE TABLE public.legacy_waiting (
    id text NOT NULL,
    due_ms double precision,
    size integer,
    json text
);
CREATE TABLE public.nodes (
    id bigint NOT NULL,
    name text NOT NULL,
    expected_from_ms bigint NOT NULL,
    uploaded_ms bigint NOT NULL,
    complete_ms bigint NOT NULL,
    streams text NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE public.pending_reports (
    id text NOT NULL,
    node text NOT NULL,
    first_ms bigint NOT NULL,
    due_ms bigint NOT NULL,
    size_bytes integer NOT NULL,
    report text NOT NULL
);
CREATE TABLE public.record_state (
    id bigint NOT NULL,
    created_ms bigint NOT NULL,
    start_ms bigint,
    first_watch_ms bigint,
    lost_from_ms bigint,
    cleaned_ms bigint NOT NULL,
    next_id bigint NOT NULL,
    is_importing smallint NOT NULL
);
CREATE TABLE public.service_addresses (
    lease_id text NOT NULL,
    address text NOT NULL,
    precedence smallint NOT NULL
);
CREATE TABLE public.watch_periods (
    from_ms bigint NOT NULL,
    to_ms bigint NOT NULL
);
INSERT INTO public.kysely_migration VALUES ('001', '2027-01-02T02:34:58.790Z');
INSERT INTO public.kysely_migration VALUES ('002', '2027-01-08T07:36:48.217Z');
INSERT INTO public.kysely_migration_lock VALUES ('migration_lock', 0);
INSERT INTO public.label_sets VALUES ('Y74Gi61KBzr948j7', 'shop', '', 3600003600000, NULL, NULL, '{"app":"db","role":"replica"}');
INSERT INTO public.label_sets VALUES ('SwgHJ7J16KYpz1Wt', 'shop', 'web', 3600000000000, NULL, NULL, '{"app":"web"}');
INSERT INTO public.label_sets VALUES ('FlH2mAVYjY3xaefU', 'shop', 'db', 3600000000000, NULL, NULL, '{"app":"db"}');
INSERT INTO public.leases VALUES ('Rp3eg5HCleEzMi9A', 'node', 'a', '', 'a', NULL, NULL, 0, 0, 0, 0, 8640000000000000, 3600000000000, 8640000000000000, 3600000000000, NULL, NULL, 0, NULL, '{}');
INSERT INTO public.leases VALUES ('znNas5p431jwaLof', 'node', 'a', '', 'a', '192.168.0.1', NULL, 0, 0, 0, 0, 8640000000000000, 3600000000000, 8640000000000000, 3600000000000, NULL, NULL, NULL, NULL, '{}');
INSERT INTO public.leases VALUES ('dfWDEWL7Z_m8Zr-j', 'node', 'b', '', 'b', NULL, NULL, 0, 0, 0, 0, 8640000000000000, 3600000000000, 8640000000000000, 3600000000000, NULL, NULL, 0, NULL, '{}');
INSERT INTO public.leases VALUES ('ZWzKdf-raj9uM39B', 'node', 'b', '', 'b', '192.168.0.2', NULL, 0, 0, 0, 0, 8640000000000000, 3600000000000, 8640000000000000, 3600000000000, NULL, NULL, NULL, NULL, '{}');
INSERT INTO public.leases VALUES ('ecnnr1NDtY1B-kKA', 'pod', 'shop/web-1', 'shop', 'a', NULL, NULL, 0, 0, 0, 3599913600000, 8640000000000000, 3599913900000, 8640000000000000, 3600000000000, NULL, NULL, 3599913600000, 'SwgHJ7J16KYpz1Wt', '{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"web","namespace":"shop","address":"","pod":"web-1","node":"a","labels":{},"labelSetId":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"}}]}');
INSERT INTO public.leases VALUES ('cFXGTruPc7wNHDfE', 'pod', 'shop/web-1', 'shop', 'a', '10.0.1.2', NULL, 0, 0, 0, 3599913600000, 8640000000000000, 3599913900000, 8640000000000000, 3600000000000, NULL, NULL, NULL, 'SwgHJ7J16KYpz1Wt', '{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"web","namespace":"shop","address":"","pod":"web-1","node":"a","labels":{},"labelSetId":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"}}]}');
INSERT INTO public.leases VALUES ('BKXTdy2p4C3QqN2w', 'pod', 'shop/db-0', 'shop', 'b', NULL, NULL, 0, 0, 0, 3599913600000, 8640000000000000, 3599913900000, 8640000000000000, 3600000000000, NULL, NULL, 3599913600000, 'FlH2mAVYjY3xaefU', '{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"db","namespace":"shop","address":"","pod":"db-0","node":"b","labels":{},"labelSetId":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"}}]}');
INSERT INTO public.leases VALUES ('E85nKdrwWfSK_0Gi', 'pod', 'shop/db-0', 'shop', 'b', '10.0.2.2', NULL, 0, 0, 0, 3599913600000, 8640000000000000, 3599913900000, 8640000000000000, 3600000000000, NULL, NULL, NULL, 'FlH2mAVYjY3xaefU', '{"versions":[{"sinceMs":3600000000000,"peer":{"kind":"workload","name":"db","namespace":"shop","address":"","pod":"db-0","node":"b","labels":{},"labelSetId":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"}}]}');
INSERT INTO public.leases VALUES ('aLHbwgBgKPTBB7px', 'namespace', 'shop', 'shop', '', NULL, NULL, 0, 0, 0, 0, 8640000000000000, 3600000000000, 8640000000000000, 3600000000000, NULL, NULL, NULL, NULL, '{"namespaceLabels":{"team":"a"}}');
INSERT INTO public.legacy_coverage VALUES ('3600000000000 shop', 'shop', 3600000000000, 3600000, 3594000);
INSERT INTO public.legacy_flows VALUES ('6bDJ3LV1Ll6kWSIz', 'shop', 'shop', 'g4wrmWdpZEbabjQn', 'shopkZussHbV', NULL, 'allow', 3600259210000, 'SwgHJ7J16KYpz1Wt', 'FlH2mAVYjY3xaefU', '{"direction":"egress","ipVersion":4,"protocol":"tcp","port":80,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":10002,"answered":1,"firstMs":3600000009000,"lastMs":3600259210000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa","earlier":[["Y74Gi61KBzr948j7",3600000009000]]},"node":"a","open":0}');
INSERT INTO public.legacy_flows VALUES ('0L1Cd1NX-3TFX4Ov', 'shop', 'shop', 'g4wrmWdpZEbabjQn', 'shopkZussHbV', NULL, 'allow', 3600000010000, 'SwgHJ7J16KYpz1Wt', 'FlH2mAVYjY3xaefU', '{"direction":"egress","ipVersion":4,"protocol":"tcp","port":81,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600000010000,"lastMs":3600000010000,"staged":{"verdict":"deny","tier":"default","policy":"","rule":null,"by":"no rule","isolatedBy":["KubernetesNetworkPolicy/shop/db"]},"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"service":{"address":"10.96.0.5","port":80,"name":"shop/db"},"node":"a","open":0}');
INSERT INTO public.legacy_flows VALUES ('TwmynUANWiyKDmwI 203.0.113.1/32', 'shop', NULL, 'g4wrmWdpZEbabjQn', 'shopkZussHbV', 'TwmynUANWiyKDmwI', 'allow', 3600000010000, 'SwgHJ7J16KYpz1Wt', NULL, '{"direction":"egress","ipVersion":4,"protocol":"tcp","port":443,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":0,"answered":1,"firstMs":3600000010000,"lastMs":3600000010000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"external","name":"203.0.113.1","address":"203.0.113.1"},"domain":"example.com","node":"a","open":1}');
INSERT INTO public.legacy_flows VALUES ('IhF69ULxxteS7x5f', 'shop', 'shop', 'g4wrmWdpZEbabjQn', 'shopkZussHbV', NULL, 'allow', 3600000011000, 'SwgHJ7J16KYpz1Wt', 'FlH2mAVYjY3xaefU', '{"direction":"egress","ipVersion":4,"protocol":"tcp","port":82,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600000011000,"lastMs":3600000011000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"node":"a","open":0}');
INSERT INTO public.legacy_flows VALUES ('8_FdqS7MgLAj0a53', 'shop', 'shop', '7ASvvb52BaqRbo_v', 'shopkZussHbV', NULL, 'deny', 3600000010000, 'SwgHJ7J16KYpz1Wt', 'FlH2mAVYjY3xaefU', '{"direction":"ingress","ipVersion":4,"protocol":"tcp","port":22,"decision":{"verdict":"deny","tier":"default","policy":"","rule":null,"by":"no rule","isolatedBy":["KubernetesNetworkPolicy/shop/db"]},"count":7,"answered":0,"firstMs":3600000010000,"lastMs":3600000010000,"source":{"kind":"workload","name":"web","namespace":"shop","address":"10.0.1.2","pod":"web-1","node":"a","labels":{},"traits":"SwgHJ7J16KYpz1Wt","identity":"kZussHbVfdMuR1Yl"},"destination":{"kind":"workload","name":"db","namespace":"shop","address":"10.0.2.2","pod":"db-0","node":"b","labels":{},"traits":"FlH2mAVYjY3xaefU","identity":"BsHpa0Nne-uTdETa"},"node":"b","open":0}');
INSERT INTO public.legacy_ledgers VALUES ('a', 3600259220000, '{"fromMs":3600000000000,"toMs":3600259220000,"streams":[["",1],["last",7]],"gaps":[]}');
INSERT INTO public.legacy_ledgers VALUES ('b', 3600259200000, '{"fromMs":3600000000000,"toMs":3600259200000,"streams":[["",5]],"gaps":[{"kind":"lost-events","fromMs":3600000002000,"toMs":3600000008000,"message":"Lost","lostMs":6000}]}');
INSERT INTO public.legacy_waiting VALUES ('d7e0cc2d-a791-444a-83cc-30bf60491442', 3600259221500, 555, '{"node":"a","stream":"last","sequence":7,"isAuthenticated":true,"sentMs":0,"fromMs":3600000000000,"toMs":3600259220000,"trustedResolvers":[],"flows":[{"direction":"egress","source":{"address":"10.0.1.2","peer":{"kind":"workload","namespace":"shop","name":"web","pod":"web-1","labels":{"app":"web"},"address":"10.0.1.2"}},"destination":{"address":"10.0.2.99"},"ipVersion":4,"protocol":"tcp","port":99,"decision":{"verdict":"allow","tier":"","policy":"","rule":null,"by":""},"count":1,"answered":1,"firstMs":3600259219000,"lastMs":3600259219000}],"gaps":[]}');
INSERT INTO public.record_state VALUES (1, 3600000000000, 3600000000000, 3600000000000, NULL, 3600259200000, 1, 1);
INSERT INTO public.watch_periods VALUES (3600000000000, 3600259220000);
ALTER TABLE ONLY public.budgets
    ADD CONSTRAINT budgets_name_key UNIQUE (name);
ALTER TABLE ONLY public.budgets
    ADD CONSTRAINT budgets_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (kind, name, at_ms);
ALTER TABLE ONLY public.legacy_coverage
    ADD CONSTRAINT coverage_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.denial_periods
    ADD CONSTRAINT denial_periods_pkey PRIMARY KEY (flow_id, first_ms);
ALTER TABLE ONLY public.flow_counts
    ADD CONSTRAINT flow_counts_pkey PRIMARY KEY (bucket_seconds, flow_id, bucket_ms);
ALTER TABLE ONLY public.flow_ends
    ADD CONSTRAINT flow_ends_pkey PRIMARY KEY (flow_id, side, serial);
ALTER TABLE ONLY public.legacy_flows
    ADD CONSTRAINT flows_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.flows
    ADD CONSTRAINT flows_pkey1 PRIMARY KEY (id);
ALTER TABLE ONLY public.hourly_coverage
    ADD CONSTRAINT hourly_coverage_pkey PRIMARY KEY (namespace, hour_ms);
ALTER TABLE ONLY public.isolating_policies
    ADD CONSTRAINT isolating_policies_pkey PRIMARY KEY (flow_id, is_staged, ordinal);
ALTER TABLE ONLY public.kysely_migration_lock
    ADD CONSTRAINT kysely_migration_lock_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.kysely_migration
    ADD CONSTRAINT kysely_migration_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.label_sets
    ADD CONSTRAINT label_sets_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.legacy_ledgers
    ADD CONSTRAINT ledgers_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.legacy_meta
    ADD CONSTRAINT meta_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.nodes
    ADD CONSTRAINT nodes_name_key UNIQUE (name);
ALTER TABLE ONLY public.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.pending_reports
    ADD CONSTRAINT pending_reports_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.record_state
    ADD CONSTRAINT record_state_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.service_addresses
    ADD CONSTRAINT service_addresses_pkey PRIMARY KEY (lease_id, address, precedence);
ALTER TABLE ONLY public.legacy_tenures
    ADD CONSTRAINT tenures_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.legacy_traits
    ADD CONSTRAINT traits_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.legacy_waiting
    ADD CONSTRAINT waiting_pkey PRIMARY KEY (id);
CREATE INDEX changes_by_namespace ON public.changes USING btree (namespace, at_ms);
CREATE INDEX coverage_namespace ON public.legacy_coverage USING btree (namespace);
CREATE INDEX denied_flows ON public.flows USING btree (id) WHERE (verdict = 'deny'::text);
CREATE INDEX ended_leases ON public.leases USING btree (until_ms) WHERE (until_ms < '8640000000000000'::bigint);
CREATE INDEX flows_account ON public.legacy_flows USING btree (account);
CREATE INDEX flows_by_budget ON public.flows USING btree (budget_id);
CREATE INDEX flows_by_destination ON public.flows USING btree (destination_namespace);
CREATE UNIQUE INDEX flows_by_hash ON public.flows USING btree (connection_hash, variant_hash, outside_network);
CREATE INDEX flows_by_source ON public.flows USING btree (source_namespace);
CREATE INDEX flows_namespace ON public.legacy_flows USING btree (namespace);
CREATE INDEX flows_peer ON public.legacy_flows USING btree (peer_namespace);
CREATE INDEX flows_pool ON public.legacy_flows USING btree (pool) WHERE (pool IS NOT NULL);
CREATE INDEX gaps_by_node ON public.gaps USING btree (node, namespace);
CREATE INDEX leases_by_address ON public.leases USING btree (address) WHERE (address IS NOT NULL);
CREATE INDEX leases_by_name ON public.leases USING btree (kind, name) WHERE (address IS NULL);
CREATE INDEX running_leases ON public.leases USING btree (namespace, node, running_from_ms, until_ms, label_set_id) WHERE (running_from_ms IS NOT NULL);
CREATE INDEX service_addresses_by_address ON public.service_addresses USING btree (address);
CREATE INDEX tenures_claim ON public.legacy_tenures USING btree (claim);
CREATE INDEX tenures_namespace ON public.legacy_tenures USING btree (namespace) WHERE (namespace IS NOT NULL);
