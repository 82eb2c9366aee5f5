// A gRPC server on the gossip port, and a client that calls other members by name.
//
//     c++ -std=c++17 echo.cpp $(pkg-config --cflags --libs gossip grpc++) -o echo
//     ./echo ada 7946
//     ./echo bob 7947 127.0.0.1:7946
//
// Type a member's name and a size, such as `ada 1000000`, to send it a message of that many bytes. The service uses
// gRPC's generic API, so that it builds without protoc. For a generated service, call `RegisterService` instead.
#include <gossip/gossip.hpp>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/server_posix.h>

#include <future>
#include <iostream>
#include <sstream>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

constexpr int message_max = 32 << 20; // gRPC's default is 4 MiB

// One call: it reads the request and sends it back.
class echo_call : public grpc::ServerGenericBidiReactor {
public:
    echo_call() { StartRead(&message_); }

    void OnReadDone(bool ok) override
    {
        if (ok)
            StartWriteAndFinish(&message_, grpc::WriteOptions(), grpc::Status::OK);
        else
            Finish(grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, "the call has no message"));
    }

    void OnDone() override { delete this; }

private:
    grpc::ByteBuffer message_;
};

class echo_service : public grpc::CallbackGenericService {
    grpc::ServerGenericBidiReactor *CreateReactor(grpc::GenericCallbackServerContext *) override { return new echo_call; }
};

// Returns when the listener is closed. gRPC needs non-blocking sockets: with the default, large calls hang.
void pass_connections(const gossip::listener &listener, grpc::Server &server)
{
    while (gossip::connection got = listener.accept(gossip::forever, gossip::nonblocking))
        grpc::AddInsecureChannelFromFd(&server, got.fd.release());
}

// An ordinary gRPC client. A real service would keep one channel for each member.
std::string call(const gossip::member &member, std::size_t size)
{
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(message_max);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0); // members reach each other directly
    grpc::GenericStub stub(grpc::CreateCustomChannel(member.addr_text(), grpc::InsecureChannelCredentials(), arguments));

    const grpc::Slice sent(std::string(size, 'x'));
    const grpc::ByteBuffer request(&sent, 1);
    grpc::ByteBuffer response;
    grpc::ClientContext context;
    std::promise<grpc::Status> done;
    context.set_deadline(std::chrono::system_clock::now() + 15s);
    stub.UnaryCall(&context, "/example.Echo/Echo", {}, &request, &response, [&](grpc::Status status) { done.set_value(status); });

    const grpc::Status status = done.get_future().get();
    return status.ok() ? "echoed " + std::to_string(response.Length()) + " bytes" : "failed: " + status.error_message();
}

void read_commands(const gossip::pool &pool)
{
    for (std::string line; std::getline(std::cin, line);) {
        std::istringstream words(line);
        std::string name;
        int size = 0;
        const gossip::members members = pool.members();
        if (!(words >> name >> size) || size < 0 || size > message_max)
            std::cout << "type a name and a size of up to " << message_max << std::endl;
        else if (const gossip::member member = members.find(name))
            std::cout << name + " " + call(member, static_cast<std::size_t>(size)) + "\n" << std::flush;
        else
            std::cout << name << " is not a member" << std::endl;
    }
}

} // namespace

int main(int argc, char **argv)
try {
    if (argc < 3) {
        std::cerr << "usage: echo NAME PORT [SEED]\n";
        return 2;
    }
    gossip::callbacks hooks;
    hooks.notify_join = [](gossip::member who) {
        std::cout << "+ " + std::string(who.name()) + " at " + who.addr_text() + "\n" << std::flush;
    };
    const gossip::node node(gossip::config().set("name", argv[1]).set("bind_addr", "127.0.0.1").set("bind_port", argv[2]));
    const gossip::pool pool = node.register_pool(gossip::pool_config(1).set("seeds", argc > 3 ? argv[3] : ""), hooks);
    const gossip::listener listener = node.listen_tcp();
    node.start();

    // The server has no port of its own.
    echo_service service;
    grpc::ServerBuilder builder;
    builder.RegisterCallbackGenericService(&service);
    builder.SetMaxReceiveMessageSize(message_max);
    const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
    std::thread acceptor(pass_connections, std::cref(listener), std::ref(*server));

    read_commands(pool);

    // gRPC must get no connection after its shutdown.
    listener.close();
    acceptor.join();
    server->Shutdown(std::chrono::system_clock::now() + 5s);
    node.leave(5s);
} catch (const gossip::error &error) {
    std::cerr << error.what() << "\n";
    return 1;
}
