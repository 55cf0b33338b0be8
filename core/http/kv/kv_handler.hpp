// The routes of the key-value store and of named locks.
#pragma once
#include "http/routing/call.hpp"

namespace queen::http::kv {

void batch(const std::shared_ptr<Call>& call);
void get_key(const std::shared_ptr<Call>& call);
void put_key(const std::shared_ptr<Call>& call);
void delete_key(const std::shared_ptr<Call>& call);
void list_namespaces(const std::shared_ptr<Call>& call);
void list_keys(const std::shared_ptr<Call>& call);
void locks(const std::shared_ptr<Call>& call);

} // namespace queen::http::kv
