/*
 * libgossip for C++17 and later: gossip pools and application protocols on one port.
 *
 * SPDX-License-Identifier: MIT OR Apache-2.0
 *
 * This file and the parts that it includes are the reference for the C++ interface; docs/languages/cpp.md is the
 * guide. The pages of docs/ are installed in share/doc/gossip/manual.
 *
 * Include only this file. It has only inline functions on top of gossip.h, so link with -lgossip.
 * It also compiles with -fno-exceptions and -fno-rtti.
 *
 *
 * Overview
 * --------
 * Most programs begin with gossip::connected_pool (connect.hpp), which joins the other processes of
 * an application. Its functions for members, the map, calls and publications are those of gossip::pool
 * (pool.hpp). For more control, create the node yourself:
 *
 *     #include <gossip/gossip.hpp>
 *     #include <iostream>
 *
 *     int main()
 *     {
 *         using namespace std::chrono_literals;
 *
 *         gossip::config config;
 *         config.set("name", "ada").set("bind_addr", "127.0.0.1").set("bind_port", 7946);
 *         gossip::node node(config);                                  // binds
 *
 *         gossip::callbacks hooks;
 *         hooks.notify_join = [](gossip::member who) { std::cout << who.name() << " is here\n"; };
 *         hooks.notify_msg = [](gossip::bytes data, gossip::message) { std::cout << data.text() << "\n"; };
 *         gossip::pool pool = node.register_pool(gossip::pool_config(1), hooks);
 *
 *         gossip::listener http = node.listen_tcp();                  // all other connections
 *         node.start();                                               // serves
 *         pool.join({"127.0.0.1:7947"}, 5s);                          // other hosts need a key
 *         pool.broadcast("hello, everyone");
 *         while (gossip::connection got = http.accept())
 *             serve(got.fd.release());                                // an ordinary socket
 *         node.leave(5s);
 *     }
 *
 * The function with the same name in gossip.h has more details. examples/cpp has complete programs.
 *
 *
 * Errors
 * ------
 * Every function that can fail takes an `on_error` as its last argument:
 *
 *     node.start();              throws gossip::error
 *     node.start(ec);            sets or clears a std::error_code
 *     node.start({ec, why});     also stores the details in a gossip::failure
 *
 * To pass it, also pass the optional arguments before it: pool.broadcast("hi", 0ms, ec).
 * With -fno-exceptions the first form doesn't compile. You can compare codes with gossip::errc
 * and, where an equivalent exists, with std::errc. If a failure isn't thrown, the result is empty:
 * false, 0 or "". Functions that return strings or containers may also throw std::bad_alloc.
 *
 * `accept`, `recv` and `poll` don't throw after a timeout, a close or a stop. They return an empty value,
 * and set the error_code, if you pass one, to `timeout`, `again`, `closed` or `cancelled`.
 *
 *
 * Ownership
 * ---------
 * handles      (node, pool, queue, event, listener) own a C handle. They can be moved but not copied, and
 *              destroyed in any order. A default-constructed or moved-from handle is false, and its calls
 *              fail with `null_arg`.
 * values       (member, map_entry, message, record, bytes, shared_text) keep their data alive, whether they
 *              come from a list, an event or a callback. They are cheap to copy.
 * lists        are immutable random-access ranges of values. They are cheap to copy too.
 * strings      are returned as a shared_text, which is a std::string_view that keeps its characters alive.
 *              A `const char *` is valid as long as the object that returned it.
 * arguments    are copied, or used only during the call. A null pointer as a string fails with `null_arg`.
 * sockets      are returned in a unique_fd, which closes them unless you call `release`.
 * delegates    belong to the library until their pool is shut down.
 * c_handle()   returns the wrapped pointer, for the functions of gossip.h. The explicit constructor of a
 *              value borrows such a pointer, and `owner` keeps its target alive.
 *
 *
 * Threads and timeouts
 * --------------------
 * const functions are thread-safe, and may be called in callbacks. Other functions, moves and
 * destructors need exclusive access. A function blocks only if its comment says so. Its timeout is
 * gossip::forever, 0ms not to wait, or any std::chrono duration, which is rounded up to milliseconds. A
 * negative duration means 0ms. A century or more, such as hours::max(), means forever, and other durations
 * are capped at 24 days. If `forever` is a macro, as it is with Qt, write gossip::no_limit.
 *
 * From C++20, the timeout can also be a std::stop_token, or {duration, token}. After a stop is requested,
 * the call fails with `cancelled`.
 *
 *
 * The standard library
 * --------------------
 * std::hash works for member, address and shared_text. std::format works for these three, and for state,
 * event_type, log_level, errc, failure and error.
 *
 *
 * Event loops
 * -----------
 * The `fd` of a listener, packet receiver or queue is readable while `accept`, `recv` or `poll`
 * wouldn't block. Watch it with poll(2), epoll or kqueue, and call with 0ms a limited number of times
 * in each round. It doesn't become readable for an item that goes to a blocked thread. Use the `_async`
 * functions of `pool` in the loop. If your loop closes what it watches, give it a duplicate:
 *
 *     asio::posix::stream_descriptor ready(io, queue.watch_fd().release());
 *     ready.async_wait(ready.wait_read, [&](auto) { if (auto event = queue.poll(0ms)) ... });
 *
 * Connections are ordinary sockets: asio::ip::tcp::socket(io, tcp::v4(), got.fd.release()).
 */

#ifndef GOSSIP_HPP
#define GOSSIP_HPP

// Qt's headers define it.
#pragma push_macro("forever")
#undef forever

#include <gossip/gossip.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <exception>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#if __has_include(<version>)
#include <version>
#endif
#ifdef __cpp_lib_three_way_comparison
#include <compare>
#endif
#ifdef __cpp_lib_format
#include <format>
#endif
#ifdef __cpp_lib_jthread
#include <stop_token>
#endif

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

// A program may mix files that are compiled with and without exceptions, or with an older version of this
// header. Each variant has its own inline namespace. Raise its number when the layout of a class changes;
// tests/compat/test_cpp_header.py checks that. All dialects of C++ share a namespace, so a feature-test macro may add
// functions and types, but must change no layout and no body of a function.
#if defined(__cpp_exceptions) || defined(_CPPUNWIND)
#define GOSSIP_HPP_EXCEPTIONS 1
#define GOSSIP_HPP_NAMESPACE with_exceptions_4
#define GOSSIP_HPP_OR(value) = value
#define GOSSIP_HPP_OR_THROW = {}
#else
#define GOSSIP_HPP_EXCEPTIONS 0
#define GOSSIP_HPP_NAMESPACE without_exceptions_4
#define GOSSIP_HPP_OR(value)
#define GOSSIP_HPP_OR_THROW
#endif

static_assert(sizeof(gossip_addr_t) == 32, "gossip.h does not match gossip.hpp");
static_assert(GOSSIP_ABI_VERSION == 1, "gossip.h does not match gossip.hpp");

// Each part uses only those before it.
// IWYU pragma: begin_exports
#include <gossip/text.hpp>
#include <gossip/errors.hpp>
#include <gossip/values.hpp>
#include <gossip/lists.hpp>
#include <gossip/waiting.hpp>
#include <gossip/members.hpp>
#include <gossip/entries.hpp>
#include <gossip/configuration.hpp>
#include <gossip/delegates.hpp>
#include <gossip/events.hpp>
#include <gossip/port.hpp>
#include <gossip/reports.hpp>
#include <gossip/server.hpp>
#include <gossip/keys.hpp>
#include <gossip/pool.hpp>
#include <gossip/node.hpp>
#include <gossip/connect.hpp>
#include <gossip/standard.hpp>
// IWYU pragma: end_exports

#undef GOSSIP_HPP_OR_THROW
#undef GOSSIP_HPP_OR
#undef GOSSIP_HPP_NAMESPACE

#pragma pop_macro("forever")

#endif // GOSSIP_HPP
