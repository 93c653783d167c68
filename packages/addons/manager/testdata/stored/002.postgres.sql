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
INSERT INTO public.budgets VALUES (8, 6, 100000, 3505, 'shop: answered, from namespace shop', 'shop');
INSERT INTO public.budgets VALUES (9, 2, 2500, 1121, 'shop: denied, from its pods', 'shop');
INSERT INTO public.budgets VALUES (14, 1, 2500, 584, 'shop: unanswered, from its pods', 'shop');
INSERT INTO public.denial_periods VALUES (4, 3600000010000, 3600000010000, 1);
INSERT INTO public.denial_periods VALUES (7, 3600000010000, 3600000010000, 7);
INSERT INTO public.denial_periods VALUES (13, 3600259220000, 3600259220000, 1);
INSERT INTO public.flow_counts VALUES (0, 3, 3600259200000, 10002, 3600000009000, 3600259210000, 1, 0);
INSERT INTO public.flow_counts VALUES (86400, 4, 3599942400000, 1, 3600000010000, 3600000010000, 1, 0);
INSERT INTO public.flow_counts VALUES (86400, 5, 3599942400000, 1, 3600000010000, 3600000010000, 1, 0);
INSERT INTO public.flow_counts VALUES (86400, 6, 3599942400000, 1, 3600000011000, 3600000011000, 1, 0);
INSERT INTO public.flow_counts VALUES (86400, 7, 3599942400000, 7, 3600000010000, 3600000010000, 2, 0);
INSERT INTO public.flow_counts VALUES (300, 10, 3600259200000, 1, 3600259219000, 3600259219000, 1, 0);
INSERT INTO public.flow_counts VALUES (300, 11, 3600259200000, 2, 3600259220000, 3600259220000, 1, 0);
INSERT INTO public.flow_counts VALUES (300, 12, 3600259200000, 1, 3600259220000, 3600259220000, 1, 0);
INSERT INTO public.flow_counts VALUES (300, 13, 3600259200000, 1, 3600259220000, 3600259220000, 1, 0);
INSERT INTO public.flow_ends VALUES (4, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600000010000, 3600000010000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (4, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600000010000, 3600000010000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (5, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600000010000, 3600000010000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (5, 'destination', 0, NULL, 3600000010000, 3600000010000, '203.0.113.1', NULL, NULL, NULL);
INSERT INTO public.flow_ends VALUES (6, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600000011000, 3600000011000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (6, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600000011000, 3600000011000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (7, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600000010000, 3600000010000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (7, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600000010000, 3600000010000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (3, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600000009000, 3600259210000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (3, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600000009000, 3600259210000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (3, 'destination', 1, 'Y74Gi61KBzr948j7', 3600000009000, 3600000009000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (10, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600259219000, 3600259219000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (10, 'destination', 0, NULL, 3600259219000, 3600259219000, '10.0.2.99', NULL, NULL, NULL);
INSERT INTO public.flow_ends VALUES (11, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600259220000, 3600259220000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (11, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600259220000, 3600259220000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (12, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600259220000, 3600259220000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (12, 'destination', 0, 'FlH2mAVYjY3xaefU', 3600259220000, 3600259220000, '10.0.2.2', 'db-0', 'b', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (13, 'source', 0, 'SwgHJ7J16KYpz1Wt', 3600259220000, 3600259220000, '10.0.1.2', 'web-1', 'a', '{"labels":{}}');
INSERT INTO public.flow_ends VALUES (13, 'destination', 0, NULL, 3600259220000, 3600259220000, '203.0.113.9', NULL, NULL, NULL);
INSERT INTO public.flows VALUES (4, 8, 3600000010000, 3600000010000, 1, 0, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 81, NULL, NULL, 'shop/db', '10.96.0.5', 80, NULL, NULL, NULL, '', '', NULL, NULL, '', 'deny', 'default', '', NULL, 'no rule', 'ywTlh7dU91J_JzmK', 'RpNq2Q37o_sxRG0g', '', 776);
INSERT INTO public.flows VALUES (5, 8, 3600000010000, 3600000010000, 1, 0, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'external', NULL, '203.0.113.1', 0, 0, 4, 'tcp', 443, NULL, NULL, NULL, NULL, NULL, 'example.com', NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'J_nVOpX8cwmE3fI5', 'YSf-Euc-pUl61_xp', '203.0.113.1/32', 501);
INSERT INTO public.flows VALUES (6, 8, 3600000011000, 3600000011000, 1, 0, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 82, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'KBhGXIuxlhTdVa0Z', 'Pl_7m_faPAP-0Iyo', '', 582);
INSERT INTO public.flows VALUES (7, 9, 3600000010000, 3600000010000, 2, 0, 'shop', 'deny', 'denied', 'ingress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 22, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'default', '', NULL, NULL, 'no rule', NULL, NULL, NULL, NULL, NULL, 'FLN9A1TrcSd02kVD', 'r3QYSexS6-PS_nSJ', '', 645);
INSERT INTO public.flows VALUES (3, 8, 3600000009000, 3600259210000, 1, 1, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 80, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'aspNiivyqf4zq41o', 'kKA8EByXXUrB5B7U', '', 590);
INSERT INTO public.flows VALUES (10, 8, 3600259219000, 3600259219000, 1, 0, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'unknown', NULL, '10.0.2.99', 0, 0, 4, 'tcp', 99, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'RWwXjTvoiz2_z_V_', 'TjvJYy7fTfc8kcHO', '', 472);
INSERT INTO public.flows VALUES (11, 8, 3600259220000, 3600259220000, 1, 0, 'shop', 'allow', 'answered', 'egress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 5432, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'qHkwsUZQGx6N55kR', 'wuNavWPhKL619y0L', '', 584);
INSERT INTO public.flows VALUES (12, 14, 3600259220000, 3600259220000, 1, 0, 'shop', 'allow', 'unanswered', 'egress', 'workload', 'shop', 'web', 'workload', 'shop', 'db', 0, 0, 4, 'tcp', 5432, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'qHkwsUZQGx6N55kR', '6ie-sHOv-GWAEfgq', '', 584);
INSERT INTO public.flows VALUES (13, 9, 3600259220000, 3600259220000, 1, 0, 'shop', 'deny', 'denied', 'egress', 'workload', 'shop', 'web', 'external', NULL, '203.0.113.9', 0, 0, 4, 'tcp', 25, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL, NULL, NULL, NULL, 'hAfGhee734tYEWRN', 'V-4fMStjL4PDR6u9', '203.0.113.9/32', 476);
INSERT INTO public.gaps VALUES ('b', NULL, 'lost-events', 3600000002000, 3600000008000, 6000, 'Lost');
INSERT INTO public.hourly_coverage VALUES ('shop', 3600000000000, 3600000, 3594000);
INSERT INTO public.isolating_policies VALUES (4, 1, 0, 'KubernetesNetworkPolicy/shop/db');
INSERT INTO public.isolating_policies VALUES (7, 0, 0, 'KubernetesNetworkPolicy/shop/db');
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
INSERT INTO public.leases VALUES ('aLHbwgBgKPTBB7px', 'namespace', 'shop', 'shop', '', NULL, NULL, 0, 0, 0, 0, 3600259220000, 3600000000000, 3600259218000, 3600259220000, NULL, NULL, NULL, NULL, '{"namespaceLabels":{"team":"a"}}');
INSERT INTO public.nodes VALUES (2, 'b', 3600000000000, 3600259200000, 3600258900000, '[["",5]]');
INSERT INTO public.nodes VALUES (1, 'a', 3600000000000, 3600259225000, 3600258925000, '[["last",7],["",2]]');
INSERT INTO public.record_state VALUES (1, 3600000000000, 3600000000000, 3600000000000, NULL, 3600259200000, 15, 0);
INSERT INTO public.watch_periods VALUES (3600000000000, 3600259286000);
ALTER TABLE ONLY public.budgets
    ADD CONSTRAINT budgets_name_key UNIQUE (name);
ALTER TABLE ONLY public.budgets
    ADD CONSTRAINT budgets_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (kind, name, at_ms);
ALTER TABLE ONLY public.denial_periods
    ADD CONSTRAINT denial_periods_pkey PRIMARY KEY (flow_id, first_ms);
ALTER TABLE ONLY public.flow_counts
    ADD CONSTRAINT flow_counts_pkey PRIMARY KEY (bucket_seconds, flow_id, bucket_ms);
ALTER TABLE ONLY public.flow_ends
    ADD CONSTRAINT flow_ends_pkey PRIMARY KEY (flow_id, side, serial);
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
CREATE INDEX changes_by_namespace ON public.changes USING btree (namespace, at_ms);
CREATE INDEX denied_flows ON public.flows USING btree (id) WHERE (verdict = 'deny'::text);
CREATE INDEX ended_leases ON public.leases USING btree (until_ms) WHERE (until_ms < '8640000000000000'::bigint);
CREATE INDEX flows_by_budget ON public.flows USING btree (budget_id);
CREATE INDEX flows_by_destination ON public.flows USING btree (destination_namespace);
CREATE UNIQUE INDEX flows_by_hash ON public.flows USING btree (connection_hash, variant_hash, outside_network);
CREATE INDEX flows_by_source ON public.flows USING btree (source_namespace);
CREATE INDEX gaps_by_node ON public.gaps USING btree (node, namespace);
CREATE INDEX leases_by_address ON public.leases USING btree (address) WHERE (address IS NOT NULL);
CREATE INDEX leases_by_name ON public.leases USING btree (kind, name) WHERE (address IS NULL);
CREATE INDEX running_leases ON public.leases USING btree (namespace, node, running_from_ms, until_ms, label_set_id) WHERE (running_from_ms IS NOT NULL);
CREATE INDEX service_addresses_by_address ON public.service_addresses USING btree (address);
