queen_property(broker_waiting_property SOURCES pop/waiting_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=60000 max_size=60")

# Each way in which the protocol could be wrong, and the property that sees it.
function(broken_waiting name source from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_broker_waiting_property SOURCE ${source} FROM "${from}" TO "${to}"
    DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=60000 max_size=60")
endfunction()

broken_waiting(ticket_after_the_look broker/pop/pop_turn.cpp
  "if (!parking_.park(*place_, shared_from_this(), next_due, source_idle)) {"
  "parking_.ticket(*place_);
    if (!parking_.park(*place_, shared_from_this(), next_due, source_idle)) {")
broken_waiting(park_ignores_the_ticket broker/pop/parking.cpp
  "closed() || scope.version != place.ticket_" "closed()")
broken_waiting(hold_ignores_the_ticket broker/pop/parking.cpp
  "closed() || place.scope_.version != place.ticket_" "closed()")
broken_waiting(who_is_held_keeps_its_wake broker/pop/pop_turn.cpp
  "parking_.pass_on(*place_); // what is there may be enough for another" "")
broken_waiting(held_first_in_line broker/pop/parking.cpp
  "const auto parked = take_waiters(scope.waiters, count, out);
    return parked + take_waiters(scope.held, count - parked, out);"
  "const auto parked = take_waiters(scope.held, count, out);
    return parked + take_waiters(scope.waiters, count - parked, out);")
queen_broken_copy(held_by_seat_alone TEST_OBJECTS queen_broker_waiting_property SOURCE broker/pop/parking.cpp
  FROM "place.need_ = need;" TO "place.need_ = 0 * need;"
  FAILS WaitingSteps.WhoNeedsLeastOfThoseWhoAreHeldComesFirst
  DEPENDS queen::broker rapidcheck)
broken_waiting(nobody_is_held_twice broker/pop/parking.cpp
  "return parked + take_waiters(scope.held, count - parked, out);" "return parked;")
broken_waiting(a_hold_never_ends broker/pop/pop_turn.cpp
  "if (parking_.leave(*place_)) {
        resume();
    }
}

void PopTurn::resume" "}

void PopTurn::resume")
broken_waiting(a_deadline_forgets_what_was_held broker/pop/pop_turn.cpp
  "if (held_.load()) {
        resume();" "if (false) {
        resume();")
broken_waiting(no_chained_wake broker/pop/pop_turn.cpp
  "parking_.pass_on(*place_); // chained wake" "")
broken_waiting(dead_waiter_keeps_its_wake broker/pop/pop_turn.cpp
  "if (gone_.load()) {
        parking_.pass_on(*place_);
        finish(End::abandoned);
        return;
    }
    begin_look(true);" "if (gone_.load()) {
        finish(End::abandoned);
        return;
    }
    begin_look(true);")
broken_waiting(coalesced_wake_is_dropped broker/pop/parking.cpp
  "if (!gate->pending) {" "if (false) {")
broken_waiting(no_floor_timer broker/pop/parking.cpp
  "++scope.attempt;" "return;")

queen_test_objects(queen_encryption_tests
  SOURCES ack/letters_encryption_test.cpp push/push_encryption_test.cpp push/transaction_encryption_test.cpp
  DEPENDS queen::broker)

# Their objects are linked with broken copies as well.
queen_test_objects(queen_letters_tests
  SOURCES ack/dead_letters_test.cpp admin/message_browser_test.cpp
  DEPENDS queen::broker)

function(broken_letters name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS queen_letters_tests SOURCE ${source} FROM "${from}" TO "${to}"
    FAILS ${fails} DEPENDS queen::broker)
endfunction()

broken_letters(letter_moved_in_silence broker/ack/dead_letters.cpp
  "announcer_.arrived(move->tenant, replay.queue, plugin::Origin::transaction, arrivals);" "(void)arrivals;"
  DeadLettersTest.WhatWasMovedIsAnnouncedBeforeTheAnswer)
broken_letters(letter_announced_after_the_answer broker/ack/dead_letters.cpp
  "announcer_.arrived(move->tenant, replay.queue, plugin::Origin::transaction, arrivals);
        move->end(Replay::Result::moved);"
  "const std::string queue = replay.queue;
        move->end(Replay::Result::moved);
        announcer_.arrived(move->tenant, queue, plugin::Origin::transaction, arrivals);"
  DeadLettersTest.WhatWasMovedIsAnnouncedBeforeTheAnswer)
broken_letters(letter_of_an_open_end_called_kept broker/ack/dead_letters.cpp
  "replay.unknown = open_end(error);" "" DeadLettersTest.ABrokenLinkLeavesItOpenWhetherItWasMoved)
broken_letters(letter_loses_its_seal broker/ack/dead_letters.cpp
  ".encrypted = letter.encrypted" ".encrypted = false" DeadLettersTest.AReplayIsANewFrameOfTheSameMessage)
broken_letters(letter_pages_only_counted broker/ack/dead_letters.cpp
  "query.after = marks_.begin(question, query.offset);" ""
  DeadLettersTest.K41_APageByOffsetGoesOnWhereTheOneBeforeEnded)
broken_letters(message_pages_only_counted broker/admin/message_browser.cpp
  "query.filter.after = marks_.begin(question, query.offset);" ""
  MessageBrowserTest.K41_APageByOffsetGoesOnWhereTheOneBeforeEnded)
broken_letters(message_by_its_hash_alone broker/admin/message_browser.cpp
  " && frames[index].transaction_id == transaction_id" ""
  MessageBrowserTest.AHashThatAnotherMessageHasFindsNothing)
broken_letters(message_done_for_one_group broker/admin/message_status.cpp
  "standing.consumed_by == standing.named_groups" "standing.consumed_by > 0"
  MessageStatusTest.ADeadLetterGoesBeforeCompletedBeforeProcessing)

queen_test_objects(queen_timer_firing_tests SOURCES timers/timer_firing_test.cpp DEPENDS queen::broker)
queen_broken_copy(timer_fired_in_silence TEST_OBJECTS queen_timer_firing_tests SOURCE broker/timers/timer_firing.cpp
  FROM "announcer_.arrived(queue.first, queue.second, plugin::Origin::timer, list);" TO ""
  FAILS TimerFiringTest.SW10_WhatWasFiredIsAnnouncedAsAPushBeforeTheDriverHears
  DEPENDS queen::broker)

queen_test(broker_test LABELS unit
  SOURCES
    $<TARGET_OBJECTS:queen_encryption_tests>
    $<TARGET_OBJECTS:queen_letters_tests>
    $<TARGET_OBJECTS:queen_peer_tests>
    ack/ack_registry_test.cpp
    ack/ack_test.cpp
    ack/ack_whole_test.cpp
    ack/letters_test.cpp
    admin/admin_test.cpp
    admin/groups_test.cpp
    candidates/reseed_test.cpp
    cluster/queue_holders_test.cpp
    cluster/switches_test.cpp
    pop/fill_wait_test.cpp
    pop/pop_conflation_test.cpp
    pop/pop_fill_test.cpp
    pop/pop_hints_test.cpp
    pop/pop_size_test.cpp
    pop/pop_test.cpp
    pop/queue_configs_test.cpp
    pop/source_order_test.cpp
    push/dedup_cache_test.cpp
    push/group_commit_test.cpp
    push/hash_window_test.cpp
    push/push_test.cpp
    push/segment_packer_test.cpp
    stats/counting_test.cpp
    stats/statistics_test.cpp
    $<TARGET_OBJECTS:queen_timer_firing_tests>
    $<TARGET_OBJECTS:queen_transaction_tests>
  DEPENDS queen::broker)

# A program of its own: it replaces operator new.
queen_test(broker_memory_test LABELS unit SOURCES push/dedup_memory_test.cpp DEPENDS queen::broker)

queen_property(broker_reseed_property SOURCES candidates/reseed_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=20000 max_size=60")

function(broken_reseed name from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_broker_reseed_property SOURCE broker/candidates/reseed.cpp FROM "${from}" TO "${to}"
    DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=20000 max_size=60")
endfunction()

broken_reseed(walk_begins_inside_the_call
  "workers_.post([this, walk = std::move(walk)] { begin(walk); });" "begin(walk);")
broken_reseed(refusal_inside_the_call
  "workers_.post([this, walk] {" "std::invoke([this, walk] {")
broken_reseed(close_forgets_who_waits "refuse(walk);
    }
}" "(void)walk;
    }
}")
broken_reseed(close_tells_and_keeps "dropped.swap(waiting_)" "dropped = waiting_")
broken_reseed(closed_walks_go_on "closed = state_ == State::closed" "closed = false")
broken_reseed(slot_is_not_given_back "--stats_.walking;" "")
broken_reseed(next_walk_is_not_begun "--stats_.walking;
    }
    start_waiting();" "--stats_.walking;
    }")
broken_reseed(too_many_walk "stats_.walking < options_.parallel" "true")
broken_reseed(too_many_wait "waiting_.size() < options_.waiting" "true")
broken_reseed(pages_without_end "walk->pages >= options_.pages" "false")
broken_reseed(failed_page_completes "if (!page) {
        end(walk, false)" "if (!page) {
        end(walk, true)")
broken_reseed(enough_on_the_last_page_is_incomplete "end(walk, true);" "end(walk, wants_more);")
broken_reseed(walk_starts_over_each_page "walk->query.after = page->next;" "")
broken_reseed(read_time_is_that_of_the_answer "walk->read_at, page->priority" "clock_.now(), page->priority")
broken_reseed(page_before_the_settings "if (page->exists) {" "if (!page->exists) {")

# Questions that are shared, and what sees them shared wrongly.
queen_property(figure_reads_property SOURCES stats/figure_reads_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=2000" TIMEOUT 120)

function(broken_figure_reads name from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_figure_reads_property SOURCE broker/stats/figure_reads.cpp
    FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=2000")
endfunction()

broken_figure_reads(figures_older_than_the_question "if (found->second.waiting.empty()) {"
  "for (auto& late : std::exchange(found->second.waiting, {})) {
            run->waiters.push_back(std::move(late));
        }
        if (found->second.waiting.empty()) {")
broken_figure_reads(figures_without_a_bound "running_ >= kAtOnce || order_.empty()" "order_.empty()")
broken_figure_reads(figures_forget_who_asked_meanwhile
  "order_.push_back(run->question);" "")
broken_figure_reads(figures_answer_nobody_late "waiter.done(fail(" "static_cast<void>(fail(")

function(broken_encryption name source from to fails)
  queen_broken_copy(encryption_${name} TEST_OBJECTS queen_encryption_tests SOURCE broker/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen::broker)
endfunction()

broken_encryption(believes_its_hint push/encryption.cpp "learn(tenant, queue, wanted);" ""
  "PushEncryption.ENC5_AnEncryptedQueueGetsSealedFramesAtTheSecondTryAndThenAtTheFirst;TransactionEncryption.ENC5_EverySegmentIsPackedAsItsQueueWantsItAndAllIsRunAgain")
broken_encryption(tries_without_end push/encryption.cpp "form.changes++ >= kFormChanges" "form.changes++ >= 100"
  "PushEncryption.ENC5_AQueueThatChangesBetweenTheTriesIsGivenUpAfterAFewAndNothingIsStored;TransactionEncryption.ENC5_AQueueThatChangesBetweenTheTriesIsGivenUpAfterAFew;LettersEncryption.ENC5_AQueueThatChangesBetweenTheTriesIsGivenUpAfterAFew")
broken_encryption(push_forgets_the_subject push/push_job.cpp "request_.items[i].producer_sub = request_.producer_sub;" ""
  PushEncryption.PUSH6_TheSubjectOfTheTokenIsInEveryFrame)
broken_encryption(transaction_forgets_the_subject push/transaction.cpp "item.producer_sub = request.producer_sub;" "(void)item;"
  TransactionEncryption.PUSH6_TheSubjectOfTheTokenIsInEveryFrame)
broken_encryption(transaction_packs_in_one_form push/transaction.cpp "layout, forms[g].encrypted" "layout, forms[0].encrypted"
  TransactionEncryption.ENC5_EverySegmentIsPackedAsItsQueueWantsItAndAllIsRunAgain)
broken_encryption(letter_is_marked_but_not_sealed ack/dead_letters.cpp
  "letter.payload = encryption_->cipher()->seal(letter.payload);" ""
  LettersEncryption.ENC5_ClearTextIsSealedForAQueueThatIsEncryptedByNow)
broken_encryption(letter_goes_as_an_envelope ack/dead_letters.cpp "if (shown.sealed) {" "if (false) {"
  LettersEncryption.ENC5_WhatCannotBeOpenedOrSealedIsRefusedAndNothingIsMoved)
broken_encryption(view_opens_whatever_looks_sealed admin/message_view.cpp
  "render_payload(stored, encrypted, cipher" "render_payload(stored, true, cipher"
  "LettersEncryption.ENC3_AListShowsWhatTheKeyOpensAndTheEnvelopeOtherwise;BrowserEncryption.ENC3_MessagesAreShownOpenedWithTheKeyAndAsEnvelopesWithout")

queen_test_objects(queen_transaction_tests SOURCES push/transaction_test.cpp DEPENDS queen::broker)

queen_broken_copy(transaction_counts_no_letters TEST_OBJECTS queen_transaction_tests SOURCE broker/push/transaction.cpp
  FROM "owner.activity_->ack.dead_letters.add(settled.filed.size());" TO ""
  FAILS TransactionTest.DeadLettersAndAcksCountAsThoseOfAckRequests DEPENDS queen::broker)

# Switches, and what sees them known wrongly.
queen_property(broker_switches_property SOURCES cluster/switches_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=20000 max_size=60")

function(broken_switches name from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_broker_switches_property SOURCE broker/cluster/switches.cpp
    FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=20000 max_size=60")
endfunction()

broken_switches(switch_reads_across_a_set "sets == sets_ && !setting_" "true")
broken_switches(switch_reads_out_of_order "number > believed_" "true")
broken_switches(switch_set_ends_unnoticed "++sets_;" "")
broken_switches(switch_that_was_lost_is_not_read "} else if (owed) {" "} else if (false) {")
broken_switches(switch_set_after_it_hides_a_loss "owed_ = owed_ || !set;" "owed_ = !set;")
broken_switches(switch_hint_during_a_set_is_lost "owed_ = true; // another broker's" "// another broker's")
broken_switches(switch_hint_after_a_set_is_lost "again = wanted_.empty() && running_;" "again = false;")
# The judgement under one lock, what it says under another.
broken_switches(switch_read_is_judged_before_it_is_known "news = know(*states);"
  "mutex_.unlock();
                    options_.log({});
                    mutex_.lock();
                    news = know(*states);")
broken_switches(switch_set_comes_upon_what_was_known "auto states = known_;"
  "auto states = known_;
                    mutex_.unlock();
                    options_.log({});
                    mutex_.lock();")
broken_switches(switch_is_told_before_it_holds "of(states, key) = enabled;" "")
broken_switches(switch_sets_the_one_beside_it "        return states.timers_schedule;" "        return states.timers_fire;")

# Counts that are told, and what sees them told twice or not at all.
queen_property(broker_cluster_counts_property SOURCES stats/cluster_counts_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=20000 max_size=60")

function(broken_counts name from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_broker_cluster_counts_property SOURCE broker/stats/cluster_counts.cpp
    FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=20000 max_size=60;GTEST_FILTER=*WhatWasCounted*")
endfunction()

broken_counts(counts_are_lost_with_their_answer "if (outcome) {
            delta_.reset();" "delta_.reset();
        if (outcome) {")
broken_counts(counts_are_told_again_as_new "delta = delta_;" "delta = delta_;
        if (delta) { delta->number = ++number_; }")
broken_counts(counts_of_meanwhile_are_forgotten "more = stopped_ != nullptr;" "more = false; stopped = std::exchange(stopped_, nullptr);")
broken_counts(counts_are_told_side_by_side "if (flushing_) {" "if (false) {")
add_subdirectory(maintenance)

# Repairs that commit in any order, and what loses one.
queen_property(repairs_property SOURCES cluster/repairs_property_test.cpp DEPENDS queen::broker RUNS "seed=1 max_success=5000")

function(broken_repairs name from to)
  queen_broken_copy(repairs_${name} TEST_OBJECTS queen_repairs_property SOURCE broker/cluster/repairs.cpp
    FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=5000")
endfunction()

broken_repairs(newer_than_all_seen "before == seen_.end() || before->second != at->second"
  "std::all_of(seen_.begin(), seen_.end(), [&](const auto& s) { return s.second.at < repair.at; })")
broken_repairs(known_scopes_are_old "before == seen_.end() || before->second != at->second" "before == seen_.end()")
broken_repairs(partition_does_not_count "before->second != at->second" "before->second.at != at->second.at")
broken_repairs(seen_is_forgotten "seen_.swap(now);" "")
broken_repairs(failure_forgets_and_stops "const auto last = std::move(turn);"
  "if (!repairs) {
                static_cast<void>(new std::shared_ptr<void>(turn));
            }
            const auto last = std::move(turn);")
broken_repairs(who_throws_ends_it "const auto last = std::move(turn);
            self->got(repairs);" "self->got(repairs);
            turn = nullptr;")
broken_repairs(who_throws_hides_the_rest "auto at = told; at < changed.size()" "auto at = told; at < 0")
broken_repairs(who_throws_comes_first_again "if (failed_ && failed_.key() == at->first) {" "if (false) {")
broken_repairs(two_timers "        tell_(*changed[told].repair);
" "        tell_(*changed[told].repair);
        finish();
")
broken_repairs(poke_during_a_read_is_lost "again_ = true;" "")
broken_repairs(poke_reads_beside "            again_ = true;
            return;" "")
broken_repairs(poke_leaves_the_timer "timer = std::exchange(timer_, 0);
    }
    if (timer != 0) {
        ticker_.cancel(timer);" "timer = std::exchange(timer_, 0);
    }
    if (timer != 0) {")
broken_repairs(late_timer_reads "turn != turn_) {" "false) {")

# What is told to other brokers and heard of them, and what tells or believes too much.
queen_test_objects(queen_peer_tests
  SOURCES cluster/announce_test.cpp cluster/missed_hints_test.cpp cluster/peer_hints_test.cpp
  DEPENDS queen::broker)

function(broken_peers name source from to fails)
  queen_broken_copy(peers_${name} TEST_OBJECTS queen_peer_tests SOURCE broker/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen::broker)
endfunction()

broken_peers(pass_on cluster/announce.cpp "origin == plugin::Origin::peer || " ""
  "AnnounceTest.WhatAPeerSaidMarksAndWakesAndGoesNoFurther;PeerHintsTest.StoredMarksEverySourceAndWakesAtOnceOnAWorker")
broken_peers(without_a_bound cluster/peer_hints.cpp "waiting_hints_ >= options_.waiting" "false"
  PeerHintsTest.MoreThanMayWaitIsDroppedAndCounted)
broken_peers(another_tenant_is_the_default_one cluster/peer_hints.cpp
  "if (!step.tenant.empty() && step.tenant != kDefaultTenant) {" "if (false) {"
  PeerHintsTest.F42_WithoutTenancyWhatNamesNoneIsTheDefaultTenantsAndAnothersIsNobodys)
broken_peers(no_tenant_is_the_default_one cluster/peer_hints.cpp
  "step.holders = &work->holders.find(hint.queue)->second;"
  "static const std::set<std::string> kOnly{std::string(kDefaultTenant)};
            step.holders = &kOnly;"
  PeerHintsTest.F42_WithTenancyWhatNamesNoneIsEveryHoldersAndNeverTheDefaultTenants)
broken_peers(task_for_each_frame cluster/peer_hints.cpp "post = !working_ && !waiting_.empty();" "post = !waiting_.empty();"
  PeerHintsTest.OneTaskWorksHoweverManyFramesCome)
broken_peers(fan_out_without_a_bound cluster/peer_hints.cpp "step.holders->size() > options_.fan_out" "0 > options_.fan_out"
  PeerHintsTest.ME13_AFrameForThousandsOfTenantsIsNotMultipliedAndHoldsAWorkerForAPartOnly)
broken_peers(fan_out_at_a_stretch cluster/peer_hints.cpp "if (told >= kBatch) {" "if (false) {"
  PeerHintsTest.ME13_AFrameForThousandsOfTenantsIsNotMultipliedAndHoldsAWorkerForAPartOnly)
broken_peers(one_who_throws_ends_it cluster/peer_hints.cpp "const OnExit next([this]() noexcept { go_on(); });" ""
  PeerHintsTest.ASourceThatThrowsCostsItsOwnHintAndNothingAfterIt)
broken_peers(settings_read_side_by_side cluster/peer_hints.cpp "if (reading_config_) {" "if (false) {"
  PeerHintsTest.ConfiguredReadsTheSettingsAndSourcesHearThem)
broken_peers(looks_without_rest cluster/missed_hints.cpp "std::max(now, not_before_)" "now"
  "MissedHintsTest.ALinkThatComesAndGoesCostsOneLookASecondAndThenNoMoreThanFloorsDo;MissedHintsTest.TheLastCallIsNotLost")
broken_peers(loses_what_comes_during_a_look cluster/missed_hints.cpp "state_ = State::looking_again;" ""
  MissedHintsTest.WhatIsMissedDuringALookIsLookedAtAfterIt)
