%% One node of an Erlang cluster, until its input ends. harness/members.py describes its output.
%%
%% The module also replaces the port mapper (-epmd_module), so that nothing is discovered: a node's name is "member"
%% and its port.
-module(member).
-export([main/1]).
-export([start_link/0, register_node/3, listen_port_please/2, port_please/2, address_please/3]).

main([Name, _Address, Seed]) ->
    [Host, SeedPort] = string:split(Seed, ":"),
    {ok, _} = net_kernel:start([list_to_atom(Name ++ "@" ++ Host), longnames]),
    ok = net_kernel:monitor_nodes(true),
    spawn(fun() -> io:get_line(""), halt() end),
    join(list_to_atom("member" ++ SeedPort ++ "@" ++ Host)),
    observe().

join(Seed) ->
    case net_kernel:connect_node(Seed) of
        true -> ok;
        false -> timer:sleep(200), join(Seed)
    end.

observe() ->
    receive
        {nodeup, Node} -> report(join, Node);
        {nodedown, Node} -> report(leave, Node)
    end,
    observe().

report(What, Node) ->
    [Name, _Host] = string:split(atom_to_list(Node), "@"),
    io:format("~.6f ~s ~s~n", [os:system_time(microsecond) / 1.0e6, What, Name]).

%% The port mapper

start_link() -> ignore.

register_node(_Name, _Port, _Driver) -> {ok, 1}.

listen_port_please(Name, _Host) -> {ok, port_of(Name)}.

port_please(Name, _Address) -> {port, port_of(Name), 6}.

address_please(_Name, Host, Family) -> inet:getaddr(Host, Family).

port_of(Name) when is_atom(Name) -> port_of(atom_to_list(Name));
port_of("member" ++ Port) -> list_to_integer(Port).
