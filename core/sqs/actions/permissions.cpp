// AddPermission and RemovePermission edit the Policy attribute, which the broker does not enforce.
#include "sqs/actions/action.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using Kind = Value::Kind;

/// A policy writes a list of one string without the brackets.
void add_strings(Value& parent, std::string_view name, std::span<const std::string_view> items,
                 const std::string& prefix, std::string_view suffix = {}) {
    Value& holder = items.size() == 1 ? parent : parent.add(name, Kind::list);
    for (const std::string_view item : items) {
        holder.add_string(name, prefix + std::string(item) + std::string(suffix));
    }
}

/// Adds a statement, or with null removes the one with this label.
ApiResult<void> edit_policy(Queue& queue, const std::string& arn, std::string_view label,
                            const Value* added) {
    Value policy = read_json(queue.attribute("Policy")).value_or(Value{});
    if (policy.children.empty()) {
        policy.add_string("Version", "2008-10-17");
        policy.add_string("Id", arn + "/SQSDefaultPolicy");
    }
    std::vector<Value> statements;
    if (const Value* old = policy.find("Statement")) {
        statements = old->kind == Kind::list ? old->children : std::vector{*old};
    }
    const bool found = std::erase_if(statements, [label](const Value& statement) {
                           return Input(statement).string("Sid") == label;
                       }) > 0;
    if (found == (added != nullptr)) {
        return fail(invalid_value("Label", label, found ? "Already exists." : "can't find label."));
    }
    if (added != nullptr) {
        statements.push_back(*added);
    }
    std::erase_if(policy.children, [](const Value& member) { return member.name == "Statement"; });
    policy.add("Statement", Kind::list).children = statements;
    return queue.set_attributes({{"Policy", statements.empty() ? "" : write_json(policy)}});
}

Response update_policy(Call& call, std::string_view label, const Value* added) {
    const auto change = [&](Queue& queue) {
        return edit_policy(queue, arn_of(call.region, queue.name), label, added);
    };
    QUEEN_CHECK(call.queues.update(call.tenant, call.queue, change));
    co_return Value{};
}

Response add_permission(Call& call) {
    Input input(call.input);
    const auto label = input.required("Label");
    const auto accounts = input.strings("AWSAccountIds");
    const auto actions = input.strings("Actions");
    if (!is_identifier(label)) {
        input.reject(invalid_value("Label", label,
                                   "It has 1 to 80 letters, digits, hyphens and underscores."));
    }
    if (accounts.empty() || actions.empty()) {
        input.reject(missing_parameter(accounts.empty() ? "AWSAccountIds" : "Actions"));
    }
    QUEEN_CHECK(input.status());
    Value statement;
    statement.add_string("Sid", std::string(label));
    statement.add_string("Effect", "Allow");
    add_strings(statement.add("Principal", Kind::object), "AWS", accounts,
                "arn:aws:iam::", ":root");
    add_strings(statement, "Action", actions, "SQS:");
    statement.add_string("Resource", arn_of(call.region, call.queue->name));
    co_return co_await update_policy(call, label, &statement);
}

Response remove_permission(Call& call) {
    Input input(call.input);
    const auto label = input.required("Label");
    QUEEN_CHECK(input.status());
    co_return co_await update_policy(call, label, nullptr);
}

constexpr Action kPermissionActions[] = {
    {"AddPermission", auth::Level::read_write, Action::Target::queue, add_permission},
    {"RemovePermission", auth::Level::read_write, Action::Target::queue, remove_permission},
};

} // namespace

std::span<const Action> permission_actions() {
    return kPermissionActions;
}

} // namespace queen::sqs
