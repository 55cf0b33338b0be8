// The spool on real files, with threads and time under the test's control.
// tests/crash/spool_test.cpp runs it against PostgreSQL.
#include "base/await.hpp"
#include "base/text/text.hpp"
#include "base/text/text_input.hpp"
#include "broker/spool/spool.hpp"
#include "harness/temp_directory.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>
#include <sys/resource.h>

#include <csignal>
#include <fstream>
#include <map>
#include <random>

namespace queen::broker {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using spool::check_key;
using spool::Files;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class SpoolTest : public testing::Test {
protected:
    using Ids = std::vector<std::string>;
    using Response = std::shared_ptr<PushResults>;

    /// Also simulates a crash of the previous spool.
    Result<void> start() {
        database_.abandon();
        in_flight_.clear();
        spool_.reset();
        spool_.emplace(
            Spool::Dependencies{.store =
                                    [this](PushRequest& request) {
                                        return suspend<PushResults>(
                                            [this, &request](const Resume<PushResults>& done) {
                                                in_flight_.emplace_back(&request, done);
                                            });
                                    },
                                .maintenance = [this] { return maintenance_; },
                                .warn = [this](const std::string& line) { log_ += line + "\n"; },
                                .database = database_,
                                .thread = thread_.emplace(clock_),
                                .workers = workers_.emplace(),
                                .clock = clock_,
                                .cipher = cipher_ ? &*cipher_ : nullptr},
            options_);
        const test::Started started(spool_->start());
        list_encrypted_queues();
        return started.result();
    }
    ~SpoolTest() override { database_.abandon(); }

    /// Completes the spool's query, if it is waiting.
    std::size_t list_encrypted_queues() {
        if (database_.waiting().empty()) {
            return 0;
        }
        if (rules_) {
            database_.substitute("encrypted_queue_list", *rules_);
        } else {
            database_.fail("encrypted_queue_list", {Errc::unavailable, "down", {}});
        }
        return 1;
    }
    Task<> push_into(Response response, PushRequest request) {
        *response = co_await spool_->push(request);
    }

    /// The first letter of an id names its queue and partition.
    Response send(const Ids& ids, const std::string& subject = {}) {
        PushRequest request{.tenant = "t", .producer_sub = subject};
        for (const auto& id : ids) {
            request.items.push_back({id.substr(0, 1), id.substr(0, 1), id, payload_});
        }
        auto response = std::make_shared<PushResults>();
        spawn(push_into(response, std::move(request)));
        return response;
    }
    PushResults push(const Ids& ids, const std::string& subject = {}) {
        const auto response = send(ids, subject);
        run();
        return *response;
    }
    PushStatus status_of(const std::string& id) { return push({id}).at(0).status; }

    /// Completes the oldest database request.
    bool commit() {
        if (in_flight_.empty()) {
            return false;
        }
        PushRequest& request = *in_flight_.front().first;
        const auto done = in_flight_.front().second;
        in_flight_.pop_front();
        const auto layout = lay_out(request.items, ids_);
        PushResults results(request.items.size());
        for (std::size_t i = 0; i < results.size(); ++i) {
            auto& item = request.items[i];
            results[i].message_id = layout.slots[i].message_id;
            results[i].transaction_id = item.transaction_id;
            if (errors_.contains(item.partition)) {
                results[i].cause = errors_[item.partition];
                results[i].error = "database error";
            } else if (layout.slots[i].leader != i) {
                results[i].status = PushStatus::duplicate;
            } else {
                EXPECT_EQ(item.payload, payload_);
                results[i].status = PushStatus::queued;
                stored_[item.partition].push_back(item.transaction_id + request.producer_sub +
                                                  std::string(item.producer_sub));
                message_ids_.push_back(results[i].message_id);
            }
        }
        done(std::move(results));
        return true;
    }
    void run_threads() {
        while (thread_->run_due() + workers_->run_all() + list_encrypted_queues() > 0) {
        }
    }
    void run(std::chrono::seconds time = 0s) {
        for (const auto end = clock_.now() + time;; clock_.advance(1s)) {
            for (run_threads(); commit(); run_threads()) {
            }
            if (clock_.now() >= end) {
                return;
            }
        }
    }
    void set_maintenance(bool on) {
        maintenance_ = on;
        spool_->maintenance_changed();
    }
    void drain() {
        set_maintenance(false);
        run(10s);
    }
    std::string first_file(const std::string& folder = ".") const {
        return options_.directory + "/" + folder + "/0000000000000000001.spool";
    }
    SpoolStatus usage() const { return spool_->status(); }

    test::TempDirectory directory_;
    Spool::Options options_{.directory = directory_.path() + "/data/spool"};
    bool maintenance_ = true;
    std::string payload_ = R"("clear text")";
    std::optional<Cipher> cipher_;
    test::ManualDatabase database_;
    /// A query for the rows of the list; nullopt: reading it fails.
    std::optional<std::string> rules_ = "select 't', 'a' where false";
    test::ManualClock clock_;
    std::optional<test::ManualTicker> thread_;
    std::optional<test::ManualWorkers> workers_;
    std::optional<Spool> spool_;
    std::string log_;

    Uuid7 ids_;
    std::deque<std::pair<PushRequest*, Resume<PushResults>>> in_flight_;
    std::map<std::string, Errc> errors_; ///< by partition
    std::map<std::string, Ids> stored_;  ///< by partition
    std::vector<Uuid> message_ids_;
};

TEST_F(SpoolTest, ByDefaultUsesNeitherDiskNorThreadAndReportsAnOutage) {
    maintenance_ = false;
    ASSERT_TRUE(start());
    errors_["a"] = Errc::unavailable;
    const auto response = send({"a1"});
    ASSERT_TRUE(commit());
    EXPECT_EQ(response->at(0).status, PushStatus::error);
    EXPECT_EQ(thread_->pending(), 0u);
    EXPECT_FALSE(fs::exists(options_.directory));
}

TEST_F(SpoolTest, ReplayKeepsOrderSubjectsAndIdsThatRepeatAcrossRequests) {
    ASSERT_TRUE(start());
    const auto first = push({"a1", "a1", "b1"}, "@x");
    EXPECT_EQ(first.at(1).status, PushStatus::buffered);
    EXPECT_EQ(first.at(1).message_id, first.at(0).message_id);
    push({"a2"}, "@y");
    push({"a3", "b1"}, "@x");
    ASSERT_TRUE(start());
    run(10s);
    EXPECT_EQ(usage().messages, 5u);
    EXPECT_THAT(stored_, IsEmpty());
    drain();
    EXPECT_THAT(stored_["a"], ElementsAre("a1@x", "a2@y", "a3@x"));
    EXPECT_THAT(stored_["b"], ElementsAre("b1@x", "b1@x"));
    EXPECT_EQ(message_ids_.at(0), first.at(0).message_id);
    EXPECT_EQ(usage().bytes, 0u);
    EXPECT_EQ(thread_->pending(), 0u);
}

TEST_F(SpoolTest, AnOutageSpoolsOnlyTheItemsThatItFailed) {
    maintenance_ = false;
    options_.on_outage = true;
    ASSERT_TRUE(start());
    errors_ = {{"a", Errc::timeout}, {"c", Errc::store_failed}};
    const auto results = push({"a1", "b1", "c1"});
    EXPECT_EQ(results.at(0).status, PushStatus::buffered);
    EXPECT_EQ(results.at(1).status, PushStatus::queued);
    EXPECT_EQ(results.at(2).status, PushStatus::error);
    run(60s);
    EXPECT_TRUE(spool_->status().replay_failing);
    EXPECT_EQ(log_, "spool: replay failed: database error\n");
    errors_.clear();
    EXPECT_EQ(status_of("a2"), PushStatus::buffered);
    EXPECT_EQ(status_of("b2"), PushStatus::queued);
    run(1s);
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a2"));
    EXPECT_THAT(stored_["b"], ElementsAre("b1", "b2"));
    EXPECT_FALSE(spool_->status().replay_failing);
}

TEST_F(SpoolTest, APushWaitsBrieflyForItsPartitionToDrain) {
    ASSERT_TRUE(start());
    push({"a1"});
    set_maintenance(false);
    const auto slow = send({"a2"});
    run_threads();
    EXPECT_THAT(*slow, IsEmpty());
    clock_.advance(Spool::kDrainWait);
    run_threads();
    EXPECT_EQ(slow->at(0).status, PushStatus::buffered);
    EXPECT_EQ(status_of("a3"), PushStatus::queued);
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a2", "a3"));
}

TEST_F(SpoolTest, StopFinishesTheFileInFlightSoThatARestartDoesNotRepeatIt) {
    payload_ = std::string(600'000, '1');
    ASSERT_TRUE(start());
    for (const char* id : {"a1", "a2", "a3"}) {
        push({id});
    }
    EXPECT_EQ(usage().files, 2u);
    set_maintenance(false);
    run_threads();
    const auto stop = queen::start(spool_->stop());
    const auto stopped = [&] { return stop.wait_for(0s) == std::future_status::ready; };
    run_threads();
    EXPECT_FALSE(stopped());
    run();
    EXPECT_TRUE(stopped());
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a2"));
    ASSERT_TRUE(start());
    run();
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a2", "a3"));
}

TEST_F(SpoolTest, APartialWriteIsRolledBackAndLaterWritesSurvive) {
    ASSERT_TRUE(start());
    push({"a1"});
    rlimit original{};
    ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &original), 0);
    const rlimit small{usage().bytes * 5 / 2, original.rlim_max}; // a2 fits, a3 does not
    std::signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &small);
    const auto second = send({"a2"});
    const auto third = status_of("a3");
    setrlimit(RLIMIT_FSIZE, &original);
    EXPECT_EQ(second->at(0).status, PushStatus::failed);
    EXPECT_EQ(third, PushStatus::failed);
    EXPECT_THAT(log_, HasSubstr("File too large"));
    EXPECT_EQ(status_of("a4"), PushStatus::buffered);
    drain();
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a4"));
}

TEST_F(SpoolTest, AFullDiskCountsAsAFullSpool) {
    options_.on_outage = true;
    ASSERT_TRUE(start());
    fs::create_symlink("/dev/full", first_file());
    EXPECT_EQ(push({"a1"}).at(0).cause, Errc::overloaded);
    EXPECT_EQ(status_of("a1"), PushStatus::buffered);
}

TEST_F(SpoolTest, ADamagedFileIsKeptAndItsIntactRecordsAreReplayed) {
    ASSERT_TRUE(start());
    for (const char* id : {"a1", "a2", "a3"}) {
        push({id});
    }
    std::fstream(first_file()).seekp(static_cast<std::streamoff>(usage().bytes / 2)) << "damage";
    drain();
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a3"));
    EXPECT_THAT(log_, HasSubstr("is damaged"));
    ASSERT_TRUE(start());
    EXPECT_EQ(usage().damaged_files, 1u);
}

TEST_F(SpoolTest, RejectedMessagesAreKeptAndCanBeMovedBack) {
    ASSERT_TRUE(start());
    push({"a1", "b1", "a2"});
    errors_["a"] = Errc::store_failed;
    drain();
    EXPECT_EQ(usage().messages, 0u);
    EXPECT_EQ(usage().rejected_messages, 2u);
    errors_.clear();
    maintenance_ = true;
    ASSERT_TRUE(start());
    push({"a3"});
    fs::rename(first_file("failed"), first_file());
    ASSERT_TRUE(start());
    drain();
    EXPECT_THAT(stored_["a"], ElementsAre("a1", "a2", "a3"));
    EXPECT_THAT(stored_["b"], ElementsAre("b1"));
}

TEST_F(SpoolTest, RejectedMessagesCountTowardsTheSizeLimit) {
    options_.max_bytes = 1024;
    payload_ = std::string(600, '1');
    ASSERT_TRUE(start());
    push({"a1"});
    errors_["a"] = Errc::store_failed;
    drain();
    ASSERT_EQ(usage().rejected_messages, 1u);
    maintenance_ = true;
    spool_->maintenance_changed();
    EXPECT_EQ(push({"a2"}).at(0).cause, Errc::overloaded);
    ASSERT_TRUE(start());
    EXPECT_EQ(push({"a3"}).at(0).cause, Errc::overloaded);
}

TEST_F(SpoolTest, PayloadsAreEncryptedAndAnotherKeyPreventsTheStart) {
    const auto use_key = [this](char digit) {
        cipher_.emplace(*Cipher::from_hex(std::string(64, digit)));
        return start();
    };
    ASSERT_TRUE(use_key('1'));
    push({"a1"});
    EXPECT_THAT(read_input(first_file(), 1024).value(), Not(HasSubstr("clear text")));
    EXPECT_TRUE(check_key(options_.directory, cipher_ ? &*cipher_ : nullptr));
    EXPECT_FALSE(check_key(options_.directory, nullptr));
    EXPECT_THAT(use_key('2').error().message, HasSubstr("encryption.key"));
    EXPECT_FALSE(check_key(options_.directory, cipher_ ? &*cipher_ : nullptr));
    cipher_.reset();
    EXPECT_FALSE(start());
    ASSERT_TRUE(use_key('1'));
    drain();
    EXPECT_THAT(stored_["a"], ElementsAre("a1"));
}

TEST_F(SpoolTest, WithoutAKeyOnlyQueuesKnownToBeUnencryptedAreSpooled) {
    rules_.reset();
    ASSERT_TRUE(start());
    EXPECT_EQ(push({"b1"}).at(0).cause, Errc::unavailable);
    rules_ = "select 't', 'a'";
    run(WriteRules::kRefreshInterval);
    rules_.reset();
    run(WriteRules::kRefreshInterval);
    const auto results = push({"a1", "b1"});
    EXPECT_EQ(results.at(0).cause, Errc::conflict);
    EXPECT_EQ(results.at(1).status, PushStatus::buffered);
    EXPECT_EQ(usage().messages, 1u);
}

TEST_F(SpoolTest, AfterAQueueChangeAPushWaitsForASlowListOfEncryptedQueues) {
    ASSERT_TRUE(start());
    run();
    rules_ = "select 't', 'a'";
    spool_->queues_changed();
    const auto response = send({"a1"});
    for (int i = 0; i < 4; ++i) {
        thread_->run_due();
        workers_->run_all();
        clock_.advance(Spool::kDrainWait);
    }
    EXPECT_THAT(*response, IsEmpty());
    run_threads();
    EXPECT_EQ(response->at(0).cause, Errc::conflict);
    EXPECT_EQ(usage().messages, 0u);
}

TEST_F(SpoolTest, ALockedDirectoryPreventsTheStartOnlyWithOutageSpooling) {
    Files other(options_.directory, nullptr);
    ASSERT_TRUE(other.open());
    ASSERT_TRUE(start());
    EXPECT_EQ(status_of("a1"), PushStatus::failed);
    options_.on_outage = true;
    EXPECT_THAT(start().error().message, HasSubstr("in use by another broker"));
}

TEST_F(SpoolTest, RandomInterleavingsStoreEachMessageOnceAndInOrder) {
    options_.on_outage = true;
    ASSERT_TRUE(start());
    std::mt19937 random(1);
    std::map<std::string, Ids> sent;
    std::map<std::string, Response> last;
    for (int step = 0; step < 10'000; ++step) {
        const std::string partition(1, static_cast<char>('a' + random() % 3));
        const auto action = random() % 100;
        if (action < 1) {
            set_maintenance(random() % 4 == 0);
        } else if (action < 2) {
            errors_[partition] = Errc::transient;
        } else if (action < 8) {
            errors_.erase(partition);
        } else if (action < 15) {
            clock_.advance(100ms);
        } else if (action < 35) {
            commit();
        } else if (action < 60) {
            thread_->run_one();
            list_encrypted_queues();
        } else if (action < 85) {
            workers_->run_one(random() % 2);
        } else if (!last[partition] || !last[partition]->empty()) {
            last[partition] =
                send({sent[partition].emplace_back(partition + std::to_string(step))});
        }
    }
    errors_.clear();
    drain();
    EXPECT_EQ(stored_, sent);
    EXPECT_GT(spool_->status().buffered, 100u);
    EXPECT_GT(message_ids_.size(), spool_->status().buffered + 100);
}

} // namespace
} // namespace queen::broker
