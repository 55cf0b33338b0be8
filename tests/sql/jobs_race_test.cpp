// Pushes of tracked jobs against the transactions that change those jobs.
#include "sql/deliveries_fixture.hpp"

namespace queen::test {
namespace {

class JobsRace : public DeliveryTest {
protected:
    /// Pushes a message with the job id "j", and returns the status of its segment.
    static std::string push_job(SqlSession& session) {
        return session.one(R"(select r.status from unnest(queen.log_append_v3(
            array[queen._plain_segment($1, 'q', 'p', uuid_send(gen_random_uuid()), 'x', false, -2,
                                       array[(0, 0, 'j', 'm', null)::queen.job_frame_v2])],
            true, null)) r)",
                           {kTenant});
    }
};

// An ack would wait for that lock, while the push waits for another job of the ack.
TEST_F(JobsRace, ADuplicateLeavesTheUnfinishedJobUnlocked) {
    configure("q", R"({"ordering":"none"})");
    ASSERT_EQ(push_job(sql), "queued");
    SqlSession pusher = connect();
    pusher.script("begin");
    EXPECT_EQ(push_job(pusher), "duplicate");
    EXPECT_EQ(sql.integer("select count(*) from (select from queen.jobs for update skip locked) j"),
              1);
}

} // namespace
} // namespace queen::test
